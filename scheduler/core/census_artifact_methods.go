package core

import (
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxArtifactReason limits the reason for a task's method, in bytes.
const maxArtifactReason = 512

// recordStartup records what an executor has measured of its task's startup; see record.Task.AppendStartup.
func (m *master) recordStartup(t *task, r *api.Report) {
	if r.Startup == nil || t.rec.StartupStage == record.StartupStage_STARTUP_STAGE_DONE {
		return
	}
	rec, times := m.editTask(t), r.Startup
	if rec.StartupStage == record.StartupStage_STARTUP_STAGE_UNSPECIFIED {
		measured := int64(times.Secrets) + int64(times.Fetch) + int64(times.Setup)
		rec.ContainerMillis = uint32(max(m.now-rec.LaunchedAt-measured, 0))
	}
	rec.StartupStage = record.StartupStageOf(times)
	rec.SecretsMillis, rec.FetchMillis, rec.SetupMillis = times.Secrets, times.Fetch, times.Setup
	if r.Artifacts != nil && rec.ArtifactMethod == record.ArtifactMethod_ARTIFACT_METHOD_UNSPECIFIED {
		m.recordArtifacts(t, r.Artifacts)
	}
}

// recordArtifacts records how a task got its artifacts, and what that shows about its agent.
func (m *master) recordArtifacts(t *task, a *api.ArtifactReport) {
	if t.class.artifactReason != a.Reason {
		t.class.artifactReason = clip(redactedText(a.Reason), maxArtifactReason)
	}
	rec := m.editTask(t)
	rec.ArtifactMethod = record.ArtifactMethodOf(a.Method)
	rec.ArtifactReason = record.Optional(t.class.artifactReason)
	rec.AgentLimited, rec.Cached, rec.SlowPex = a.AgentLimited, a.Cached, a.SlowPEX
	if rec.HasOverlay() || rec.AgentLimited && rec.ArtifactMethod.API() != "" {
		m.census.saveArtifactMethod(rec)
	}
}

// saveArtifactMethod saves the method of a task as that of its agent.
func (c *census) saveArtifactMethod(t *record.Task) {
	rec := c.known[t.Agent]
	noOverlay := t.GetArtifactReason()
	if t.HasOverlay() {
		noOverlay = "" // the reason is the job's
	}
	if rec == nil || (rec.ArtifactMethod == t.ArtifactMethod && rec.NoOverlay == noOverlay) {
		return
	}
	rec = proto.CloneOf(rec)
	rec.ArtifactMethod, rec.NoOverlay = t.ArtifactMethod, noOverlay
	c.save(rec)
}

// copiesAdvice returns a message suffix for a task that has exceeded its disk limit.
func copiesAdvice(t *task) string {
	if len(t.class.spec.Artifacts) == 0 || t.rec.HasOverlay() {
		return ""
	}
	return "; copies of artifacts count: raise resources.disk, or mount them with copy: false"
}

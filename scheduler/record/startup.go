package record

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// The API's names of startup stages and artifact methods, by their numbers.
var (
	startupStages   = []string{"", api.StartupSecrets, api.StartupFetch, api.StartupSetup}
	artifactMethods = []api.ArtifactMethod{"", api.ArtifactsOverlay, api.ArtifactsReflink, api.ArtifactsCopy}
)

// StartupStageOf returns the stage in an executor's report. A part of a newer executor counts as setup.
func StartupStageOf(times *api.StartupTimes) StartupStage {
	switch i := slices.Index(startupStages, times.Unfinished); i {
	case 0:
		return StartupStage_STARTUP_STAGE_DONE
	case -1:
		return StartupStage_STARTUP_STAGE_SETUP
	default:
		return StartupStage(i)
	}
}

// ArtifactMethodOf returns the stored form of a method, which is unspecified for an unknown one.
func ArtifactMethodOf(m api.ArtifactMethod) ArtifactMethod {
	return ArtifactMethod(max(slices.Index(artifactMethods, m), 0))
}

// API returns the API's name of a method, "" if it is unspecified or from a newer version.
func (m ArtifactMethod) API() api.ArtifactMethod {
	if m < 0 || int(m) >= len(artifactMethods) {
		return ""
	}
	return artifactMethods[m]
}

// Artifacts returns how a task got its artifacts, nil if its executor has not reported that.
func (t *Task) Artifacts() *api.ArtifactReport {
	if t.ArtifactMethod.API() == "" {
		return nil
	}
	return &api.ArtifactReport{
		Method: t.ArtifactMethod.API(), Reason: t.GetArtifactReason(), AgentLimited: t.AgentLimited,
		Cached:  t.Cached,
		SlowPEX: t.SlowPex,
	}
}

// HasOverlay reports whether a task's artifacts were mounted, so that its agent does not see them.
func (t *Task) HasOverlay() bool { return t.ArtifactMethod == ArtifactMethod_ARTIFACT_METHOD_OVERLAY }

// AppendStartup appends the parts of a task's startup that have begun by now (Unix ms), without their details.
//
// The parts have no gaps. The executor measures its own, and the container gets the rest of the time from the launch to
// the main process's start. So the agent's clock need not agree with the scheduler's.
func (t *Task) AppendStartup(parts []api.StartupPart, now int64) []api.StartupPart {
	const never = math.MaxInt64
	at, end := t.CreatedAt, cmp.Or(t.EndedAt, now)
	// add appends a part that lasts until a time, and reports whether it has ended.
	add := func(name string, until int64) bool {
		part := api.StartupPart{Name: name, Unfinished: until == never}
		if part.Unfinished {
			until = end
		}
		part.Duration = api.Duration(time.Duration(max(until-at, 0)) * time.Millisecond)
		parts, at = append(parts, part), max(at, until)
		return !part.Unfinished
	}
	if !add(api.StartupWaiting, cmp.Or(t.LaunchedAt, never)) {
		return parts
	}
	if t.StartupStage == StartupStage_STARTUP_STAGE_UNSPECIFIED {
		add(api.StartupContainer, cmp.Or(t.RunningAt, never))
	} else {
		measured := [...]int64{int64(t.SecretsMillis), int64(t.FetchMillis), int64(t.SetupMillis)}
		container, limit := int64(t.ContainerMillis), cmp.Or(t.RunningAt, end)
		if t.RunningAt != 0 {
			container = t.RunningAt - at - measured[0] - measured[1] - measured[2]
		}
		add(api.StartupContainer, min(at+container, limit))
		for i, took := range measured {
			stage := StartupStage(i + 1)
			if t.RunningAt == 0 && stage == t.StartupStage {
				add(startupStages[stage], never)
				break
			}
			if took > 0 || stage != StartupStage_STARTUP_STAGE_SECRETS { // most tasks have no secrets
				add(startupStages[stage], min(at+took, limit))
			}
		}
	}
	if t.RunningAt != 0 && t.Run == "" {
		add(api.StartupReady, cmp.Or(t.ReadyAt, never))
	}
	return parts
}

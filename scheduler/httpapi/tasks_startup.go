package httpapi

import (
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// startupOf returns the parts of a task's startup, with their details.
func startupOf(r *record.Task, now time.Time) []api.StartupPart {
	parts := r.AppendStartup(nil, now.UnixMilli())
	for i := range parts {
		parts[i].Detail = startupDetail(r, parts[i])
	}
	return parts
}

func startupDetail(r *record.Task, part api.StartupPart) string {
	switch part.Name {
	case api.StartupWaiting:
		if backoff := time.Duration(r.NotBefore-r.CreatedAt) * time.Millisecond; backoff > 0 {
			return "for a backoff of " + api.Duration(backoff).String() + ", then for an agent"
		}
		return "for an agent"
	case api.StartupContainer:
		if (r.Started || r.RunningAt != 0) && r.StartupStage == record.StartupStage_STARTUP_STAGE_UNSPECIFIED {
			return "with fetch and setup, which the executor has not reported"
		}
		return "Mesos's launch, with any image pull"
	case api.StartupFetch:
		return describeArtifacts(r.Artifacts())
	case api.StartupSetup:
		return "setup commands and sidecars"
	case api.StartupReady:
		return "from the start of the main process"
	default:
		return ""
	}
}

// describeArtifacts says how a task got its artifacts. a may be nil.
func describeArtifacts(a *api.ArtifactReport) string {
	if a == nil {
		return ""
	}
	text := string(a.Method) + ", not cached"
	if a.Cached {
		text = string(a.Method) + ", cached"
	}
	if a.Reason != "" && a.Method == api.ArtifactsOverlay {
		text += "; " + a.Reason
	} else if a.Reason != "" {
		text += "; no overlay: " + a.Reason
	}
	if a.SlowPEX {
		text += "; the PEX file would reach its main sooner if it were built with --venv --sh-boot"
	}
	return text
}

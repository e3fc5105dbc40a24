package cli

import (
	"fmt"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
)

// describeNextRun describes when a cron job runs next, in its own time zone.
func describeNextRun(o *output, j *api.Job) string {
	switch {
	case j.State == "removing":
		return "no more runs: it is being removed"
	case j.Quarantine != nil:
		return "no runs while it is quarantined"
	case j.Paused:
		return "no runs while it is paused"
	case j.NextRun == nil:
		return "no more runs: no future time matches it"
	case !j.NextRun.After(o.now()):
		return "a run is due"
	}
	loc, err := time.LoadLocation(j.Spec.Schedule.Zone)
	if err != nil { // the scheduler's zone database may be newer than this machine's
		loc = time.UTC
	}
	at, now := j.NextRun.In(loc), o.now().In(loc)
	layout := "2006-01-02 15:04"
	if at.Format(time.DateOnly) == now.Format(time.DateOnly) {
		layout = "15:04"
	}
	if at.Second() != 0 { // for @every 90s, for example
		layout += ":05"
	}
	return fmt.Sprintf("next run at %s %s, in %s", at.Format(layout), loc, shortDuration(at.Sub(now)))
}

// pauseEffect describes the effect of a pause. A service stops. Cron and batch jobs start nothing new,
// but runs already on an agent continue.
func pauseEffect(j *api.Job) string {
	n := placedTasks(j.Tasks)
	switch {
	case j.Kind == api.KindService && n > 0:
		return "its tasks are being stopped"
	case j.Kind == api.KindService:
		return "its tasks are stopped"
	}
	text := "no runs start"
	if j.Kind == api.KindCron {
		text += ", and runs that are due are skipped"
	}
	if n := j.Tasks.Pending; n > 0 {
		text += fmt.Sprintf("; %s %s until it is resumed", english.Count(n, "run"), english.Verb(n, "wait"))
	}
	switch {
	case n == 1:
		text += "; 1 active run continues"
	case n > 1:
		text += fmt.Sprintf("; %d active runs continue", n)
	}
	return text
}

// placedTasks returns the number of tasks that are on an agent.
func placedTasks(c api.Counts) int { return c.Starting + c.Running + c.Stopping + c.Unreachable }

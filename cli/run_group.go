package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/await"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/layout"
	"github.com/perigee-sched/perigee/internal/english"
)

// defaultRunGroupName names a group that the user has not named.
func defaultRunGroupName(now time.Time) string {
	return "runs-" + now.UTC().Format("20060102T150405.000Z")
}

// runGroupWatch follows a group of runs.
type runGroupWatch struct {
	*output
	client     *client.Client
	job, group string
	screen     *layout.Screen
	began      time.Time
	printed    time.Time // when progress was last printed without a terminal
	failures   []api.Run // those that were printed and have no rerun, to point to their logs
	first      *api.Run  // the first that ended
	// Parameters with the same value in all runs seen so far, nil until there are several.
	common map[string]string
}

// progressInterval is how often progress is printed without a terminal, such as into the log of a build.
const progressInterval = 30 * time.Second

func newRunGroupWatch(o *output, c *client.Client, job, group string) *runGroupWatch {
	return &runGroupWatch{output: o, client: c, job: job, group: group}
}

// reportStarted prints the runs that have started or, if wait is set, follows their group.
func (w *runGroupWatch) reportStarted(ctx context.Context, ids []string, wait bool) error {
	if wait {
		return w.follow(ctx)
	}
	return w.show(ids, func() {
		w.printf("Started %s of %s in group %s: `perigee run list %s --group %s --watch` follows them.\n",
			english.Count(len(ids), "run"), w.job, w.group, w.job, shellQuote(w.group))
	})
}

// follow prints the progress of the group, and its failures as they happen. Programs get each run as a line of JSON
// when it has ended. It returns an error unless all runs succeed.
func (w *runGroupWatch) follow(ctx context.Context) error {
	w.screen, w.began, w.printed = newScreen(w.output), w.now(), w.now()
	defer w.screen.Close()
	defer await.PollMesos(ctx, w.client, w.job)()
	g, err := w.awaitEnd(ctx)
	if err != nil {
		return err
	}
	w.screen.Close()
	return w.reportOutcome(g)
}

// awaitEnd prints the states of the group, and returns the last one.
func (w *runGroupWatch) awaitEnd(ctx context.Context) (*api.RunGroup, error) {
	for g, err := range w.client.FollowRunGroup(ctx, w.job, w.group) {
		if err != nil {
			return nil, err
		}
		for i := range g.Ended {
			if err := w.handleEnded(&g.Ended[i]); err != nil {
				return nil, err
			}
		}
		w.printProgress(g)
		if g.EndedAt != nil {
			return g, nil
		}
	}
	return nil, cmp.Or(ctx.Err(), io.ErrUnexpectedEOF)
}

func (w *runGroupWatch) handleEnded(r *api.Run) error {
	if w.isJSON() {
		if err := w.printJSONLine(r); err != nil {
			return err
		}
	}
	if w.first == nil {
		w.first = r
	} else if w.common == nil {
		w.common = maps.Clone(w.first.Parameters)
	}
	maps.DeleteFunc(w.common, func(name, value string) bool { return r.Parameters[name] != value })
	if r.RerunOf != "" {
		w.failures = slices.DeleteFunc(w.failures, func(f api.Run) bool { return f.ID == r.RerunOf })
	}
	if !w.isJSON() && r.State == "failed" {
		w.failures = append(w.failures, *r)
		w.screen.PrintLine(w.Out, fmt.Sprintf("%s  %s  %s%s",
			w.optionalClock(r.EndedAt), w.runLabel(r), w.state(r.State), prefixed(": ", r.Reason)))
	}
	return w.writeErr()
}

// runLabel identifies a run by the parameters in which it differs from the others, if there are any.
func (w *runGroupWatch) runLabel(r *api.Run) string {
	distinct := maps.Clone(r.Parameters)
	maps.DeleteFunc(distinct, func(name, _ string) bool { _, same := w.common[name]; return same })
	if len(distinct) == 0 {
		return r.ID
	}
	return r.ID + " " + formatPairs(distinct)
}

func (w *runGroupWatch) printProgress(g *api.RunGroup) {
	if w.isJSON() {
		return
	}
	text := fmt.Sprintf("%d of %s finished", g.Runs.Finished(), english.Count(g.Runs.Total, "run"))
	for _, count := range []struct {
		n     int
		label string
	}{
		{g.Runs.Failed, "failed"}, {g.Runs.Cancelled, "cancelled"}, {g.Runs.Running, "running"},
		{g.Runs.Waiting, "waiting"},
	} {
		if count.n > 0 {
			text += fmt.Sprintf(", %d %s", count.n, count.label)
		}
	}
	text += ", " + preciseDuration(w.now().Sub(w.began))
	if w.screen != nil {
		w.screen.Draw([]string{text})
	} else if w.now().Sub(w.printed) >= progressInterval {
		w.println(text)
		w.printed = w.now()
	}
}

// reportOutcome prints a summary if all runs succeeded, and otherwise returns an error with the commands to inspect and
// rerun them.
func (w *runGroupWatch) reportOutcome(g *api.RunGroup) error {
	took := preciseDuration(g.EndedAt.Sub(g.CreatedAt))
	if g.LiveOnly && w.isJSON() {
		w.warn("some runs of the group are not listed: they are no longer kept, or history cannot be read")
	}
	unsuccessful := g.Runs.Total - g.Runs.Succeeded
	if unsuccessful == 0 {
		if !w.isJSON() {
			w.printf("All %s of %s in group %s succeeded, in %s.\n",
				english.Count(g.Runs.Total, "run"), w.job, w.group, took)
		}
		return nil
	}
	text := fmt.Sprintf("%d of %s of %s did not succeed, in %s",
		unsuccessful, english.Count(g.Runs.Total, "run"), w.job, took)
	if i := slices.IndexFunc(w.failures, func(r api.Run) bool { return r.Task != "" }); i >= 0 {
		text += fmt.Sprintf("\n`perigee logs %s/%s` shows the output of the first", w.job, w.failures[i].ID)
	}
	text += fmt.Sprintf("\n`perigee rerun %s --group %s` repeats them", w.job, shellQuote(w.group))
	if slices.ContainsFunc(w.failures, func(r api.Run) bool { return r.OutputsLost }) {
		text += ", and with --lost-outputs also those that have only lost their outputs"
	}
	return exit.Failf("%s", text)
}

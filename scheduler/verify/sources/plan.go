package sources

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/internal/probe"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// planWait bounds the wait for the checks of a plan. It is short, since schedulers need not be able to reach stores.
const planWait = 2 * time.Second

// PlanWarnings warns of the artifacts of a spec that their stores lack or refuse. Resolving it has read its images.
func (c *Checker) PlanWarnings(ctx context.Context, v *engine.View, spec *api.Spec) (warnings []string) {
	var set sourceSet
	for _, program := range spec.Programs() {
		for _, s := range append(imagesOf(program, nil), artifactsOf(program)...) {
			set.add(s)
		}
	}
	if set.isTruncated {
		warnings = append(warnings,
			fmt.Sprintf("only the job's first %d images and artifacts are checked for their existence", maxSources))
	}
	var targets []target
	var checks []<-chan struct{}
	for _, s := range slices.DeleteFunc(set.list, source.isImage) {
		t := c.prober.targetOf(v, spec.Job, s)
		if last, _ := c.queue.last(t); last.Outcome == probe.Readable && last.isRecent() {
			continue
		}
		targets = append(targets, t)
		// The plans of a fleet do not each wait for a store that hangs.
		if done := c.queue.request(t, urgent); c.queue.silence(t) < planWait {
			checks = append(checks, done)
		}
	}
	await(ctx, planWait, checks)
	for _, t := range targets {
		if last, _ := c.queue.last(t); last.isRecent() && last.Outcome.IsFault() {
			warnings = append(warnings, planWarning(spec.Kind, t.source, last))
		}
	}
	return warnings
}

func planWarning(kind api.Kind, s source, r result) string {
	subject := "runs"
	if kind == api.KindService {
		subject = "new tasks"
	}
	problem := fmt.Sprintf("artifact %s %s", secret.MaskURL(s.location), r.Detail)
	if r.Outcome == probe.Denied {
		return fmt.Sprintf("%s; %s will fail, unless the store admits agents but not schedulers", problem, subject)
	}
	return fmt.Sprintf("%s will fail, since %s", subject, problem)
}

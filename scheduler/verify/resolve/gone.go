package resolve

import (
	"cmp"
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/probe"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// checksTimeout bounds all checks for a rollback.
	checksTimeout = 20 * time.Second
	// maxChecks is the number of concurrent checks.
	maxChecks = 4
)

// download is an image or artifact of a rollback.
type download struct {
	name         string // such as "image NAME"
	field        api.ProblemField
	hasSucceeded bool
	check        func(context.Context) probe.Result
}

// findGone returns the artifacts and images of a deploy that are gone or refused, and warnings for those that it could
// not check. An outage must not block the repair of a service: tasks may start where they have a copy, and each stop
// has its own preflight.
func (r *Resolver) findGone(
	ctx context.Context, v *engine.View, spec *api.Spec, d *record.Deploy,
) (problems []api.ProblemField, warnings []string) {
	downloads := r.downloadsOf(v, spec, d)
	for i, result := range checkAll(ctx, downloads) {
		problem := downloads[i].field
		problem.Message = downloads[i].name + " " + result.Detail
		switch outcome := result.Outcome; {
		case outcome == probe.Readable:
		case outcome.IsFault() && outcome.HoldsStop(downloads[i].hasSucceeded):
			problems = append(problems, problem)
		case outcome == probe.Unknown:
			warnings = append(warnings, problem.Message)
		case downloads[i].hasSucceeded:
			warnings = append(warnings, problem.Message+"; until that changes, tasks can start only on agents that have it")
		default:
			warnings = append(warnings,
				problem.Message+"; unless it admits agents but not schedulers, tasks can start only on agents that have it")
		}
	}
	return problems, warnings
}

// downloadsOf lists each only once, since the tasks of a workflow often share them.
func (r *Resolver) downloadsOf(v *engine.View, spec *api.Spec, d *record.Deploy) (all []download) {
	seen, copies := map[string]bool{}, r.storedCopies(v, d)
	add := func(location string, next download) {
		if !seen[location] {
			seen[location] = true
			all = append(all, next)
		}
	}
	for prefix, program := range spec.Programs() {
		for i, a := range program.Artifacts {
			masked := secret.MaskURL(a.URI)
			add(a.URI, download{
				name:         "artifact " + masked,
				field:        api.ProblemField{Location: strict.Index("spec."+prefix+"artifacts", i) + ".uri", Value: masked},
				hasSucceeded: HasRead(v.Job(d.Job), a.URI),
				check: func(ctx context.Context) probe.Result {
					return r.ProbeArtifact(ctx, v, program, a.URI, probe.Full)
				},
			})
		}
		for _, p := range program.InImages() {
			pulled := cmp.Or(copies[*p.Image], *p.Image)
			add(pulled, download{
				name:         "image " + pulled,
				field:        api.ProblemField{Location: "spec." + prefix + p.Path, Value: *p.Image},
				hasSucceeded: true, // when it was pinned
				check:        func(ctx context.Context) probe.Result { return r.ProbeImage(ctx, d.Job, pulled, probe.Full) },
			})
		}
	}
	return all
}

func checkAll(ctx context.Context, downloads []download) []probe.Result {
	ctx, cancel := context.WithTimeout(ctx, checksTimeout)
	defer cancel()
	results := make([]probe.Result, len(downloads))
	var checks errgroup.Group
	checks.SetLimit(maxChecks)
	for i, d := range downloads {
		checks.Go(func() error {
			results[i] = d.check(ctx)
			return nil
		})
	}
	_ = checks.Wait() // each check has its own result
	return results
}

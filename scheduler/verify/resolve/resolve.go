package resolve

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/discovery/directory"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/verify/mirror"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
	"github.com/perigee-sched/perigee/scheduler/verify/signature"
)

// Resolver resolves specs. Its methods are safe for concurrent use.
type Resolver struct {
	Policy     *admit.Policy
	Images     *registry.Client
	Mirror     *mirror.Mirror // nil without one
	Signatures *signature.Verifier
	Stores     http.RoundTripper
	Specs      *directory.Specs
	// Logins returns the team's logins for the hosts of a spec's artifacts.
	Logins func(*engine.View, *api.Spec) map[string]string
}

// Error is a lookup that failed. Nothing was changed.
type Error struct {
	Kind   ErrorKind
	Detail string
	Fields []api.ProblemField
	Copies []api.CopyProgress // only for Copying
}

func (e *Error) Error() string { return e.Detail }

// ErrorKind says which lookup failed.
type ErrorKind uint8

// The kinds of errors.
const (
	RegistryUnavailable ErrorKind = iota + 1
	SignaturesUnavailable
	ArtifactGone
	Copying // not a failure: images are still being copied to the mirror
	MirrorFailed
)

// maxConcurrent is the number of units that one request resolves at a time.
const maxConcurrent = 8

// unitResult is the result for one unit.
type unitResult struct {
	admit.Lookup
	warnings  []string
	rejection *admit.Rejection
}

// Job pins the images in a valid spec, in place, and verifies the signatures of its images and artifacts. The error is
// an *admit.Rejection, an *Error, or that of ctx. A job with MissingCopies needs Copy before it is deployed.
func (r *Resolver) Job(ctx context.Context, v *engine.View, spec *api.Spec) (*admit.Job, []string, error) {
	units := admit.Units(spec)
	if rejection := admit.Screen(r.Policy, units); rejection != nil {
		return nil, nil, rejection
	}
	results, err := resolveUnits(ctx, units, func(ctx context.Context, u *admit.Unit, out *unitResult) error {
		given := imagesOf(u.Spec)
		if err := r.pin(ctx, v, u, out); err != nil {
			return err
		}
		if err := r.setContainerizers(v, u, out); err != nil {
			return err
		}
		return r.verify(ctx, v, u, given, out)
	})
	if err != nil {
		return nil, nil, err
	}
	lookups, warnings := admit.Lookups{}, []string(nil)
	if r.Policy.LabelWarnings != nil {
		warnings = r.Policy.LabelWarnings(spec)
	}
	warnings = append(warnings, expiryWarnings(spec, time.Now())...)
	for i, u := range units {
		lookups[u.Task] = results[i].Lookup
		warnings = append(warnings, results[i].warnings...)
		if u.Task != "" {
			spec.Tasks[u.Task].Image = u.Spec.Image
		}
	}
	job, err := admit.Expand(spec, lookups)
	if err != nil {
		return nil, nil, err
	}
	for _, u := range append([]*admit.Unit{job.Root()}, job.Tasks()...) {
		if ctx.Err() == nil && u.Requirements.HasCondition(constraint.Constraint.IsSlow) {
			u.Requirements.WarmUp(v.Observed.Agents)
		}
	}
	if spec.PerAgent {
		job.Root().Matched = job.Root().Requirements.MatchAgents(v.Observed.Agents)
	}
	return job, warnings, nil
}

// Group is Job for the specs of a deploy group. It returns the warnings of each one, and reports the problems of all
// together.
func (r *Resolver) Group(ctx context.Context, v *engine.View, specs []api.Spec) ([]*admit.Job, [][]string, error) {
	jobs, warnings := make([]*admit.Job, len(specs)), make([][]string, len(specs))
	rejections := make([]*admit.Rejection, len(specs))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrent / 2) // each may hold admit.MaxJobBytes
	var size atomic.Int64
	for i := range specs {
		group.Go(func() (err error) {
			if jobs[i], warnings[i], err = r.Job(ctx, v, &specs[i]); errors.As(err, &rejections[i]) {
				return nil
			}
			if err == nil && size.Add(int64(jobs[i].Size())) > admit.MaxJobBytes {
				return admit.GroupTooLarge()
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, nil, err
	}
	var fields []api.ProblemField
	for i, rejection := range rejections {
		if rejection != nil {
			fields = append(fields, admit.Prefixed(strict.Index("specs", i)+".", rejection.Fields)...)
		}
	}
	if len(fields) > 0 {
		return nil, nil, admit.InvalidGroup(fields)
	}
	return jobs, warnings, nil
}

// resolveUnits resolves the units of one job concurrently. It reports all rejections together, and stops at any other
// error, or once the results exceed admit.MaxJobBytes.
func resolveUnits(
	ctx context.Context, units []*admit.Unit, resolve func(context.Context, *admit.Unit, *unitResult) error,
) ([]unitResult, error) {
	job, results := units[0].Spec.Job, make([]unitResult, len(units))
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrent)
	var size atomic.Int64
	for i, u := range units {
		if !u.Spec.NeedsImages() && len(u.Spec.Artifacts) == 0 || groupCtx.Err() != nil {
			continue
		}
		group.Go(func() error {
			out := &results[i]
			if err := resolve(groupCtx, u, out); !errors.As(err, &out.rejection) && err != nil {
				return err
			}
			if size.Add(int64(out.Size())) > admit.MaxJobBytes {
				return admit.TooLarge(job)
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	var fields []api.ProblemField
	for i, u := range units {
		if rejection := results[i].rejection; rejection != nil {
			fields = append(fields, admit.Prefixed(u.Path(), rejection.Fields)...)
		}
	}
	if rejection := admit.Invalid(job, fields); rejection != nil {
		return nil, rejection
	}
	return results, nil
}

// reject returns the rejection of a unit with one problem.
func reject(u *admit.Unit, location string, value any, message string) error {
	return admit.Invalid(u.Spec.Job, []api.ProblemField{{Location: location, Value: value, Message: message}})
}

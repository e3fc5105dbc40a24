package resolve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
)

// ProbeImages returns an error if an image of a deploy is gone, or its registry is down. A denial says nothing, since
// agents may have logins of their own. d may be nil.
func (r *Resolver) ProbeImages(ctx context.Context, v *engine.View, d *record.Deploy) error {
	copies := r.storedCopies(v, d)
	for _, image := range slices.Sorted(maps.Keys(copies)) {
		pulled := cmp.Or(copies[image], image)
		if err := r.checkExists(ctx, d.Job, pulled); registry.IsDown(err) || errors.Is(err, registry.ErrGone) {
			return fmt.Errorf("image %s %w", pulled, err)
		}
	}
	return nil
}

package cli

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/config"
)

// poolChange is a pool in a job file, with its settings in the cluster.
type poolChange struct {
	config.Pool
	old *config.Pool // nil if the pool is new
}

func (p poolChange) differs() bool {
	return p.old == nil || p.old.Slots != p.Slots || !slices.Equal(p.old.Stages, p.Stages)
}

func (p poolChange) affects(stages []string) bool {
	return p.old != nil && p.differs() && slices.ContainsFunc(stages, p.old.Allows)
}

// planPools compares declared pools with those of the cluster.
func planPools(ctx context.Context, c *client.Client, pools []config.Pool) ([]poolChange, error) {
	if len(pools) == 0 {
		return nil, nil
	}
	live, err := c.Pools(ctx)
	if err != nil {
		return nil, err
	}
	changes := make([]poolChange, len(pools))
	for i, p := range pools {
		changes[i].Pool = p
		if k := slices.IndexFunc(live.Items, func(l api.Pool) bool { return l.Name == p.Name }); k >= 0 {
			changes[i].old = &config.Pool{Slots: live.Items[k].Slots}
			if stages := live.Items[k].Stages; stages != nil {
				changes[i].old.Stages = *stages
			}
		}
	}
	return changes, nil
}

// poolOutput returns where lines about pools go. The JSON of plan and deploy describes only jobs.
func poolOutput(o *output) io.Writer {
	if o.isJSON() {
		return o.Err
	}
	return o.Out
}

func printPoolPlans(w io.Writer, changes []poolChange) {
	for _, p := range changes {
		switch {
		case p.old == nil:
			fmt.Fprintf(w, "pool %s  would be created with %s\n", p.Name, p.Describe())
		case p.differs():
			fmt.Fprintf(w, "pool %s  would change from %s to %s\n", p.Name, p.old.Describe(), p.Describe())
		default:
			fmt.Fprintf(w, "pool %s  nothing to change\n", p.Name)
		}
	}
}

// setPools sets the pools that differ. It skips unchanged pools, so that deploying the file needs no permission to set
// them.
func setPools(ctx context.Context, c *client.Client, changes []poolChange) error {
	for _, p := range changes {
		if p.differs() {
			if _, err := c.SetPool(ctx, p.Name, p.Request(), client.WriteOptions{}); err != nil {
				return err
			}
		}
	}
	return nil
}

func printPoolSettings(o *output, changes []poolChange) {
	for _, p := range changes {
		fmt.Fprintf(poolOutput(o), "Pool %s has %s.\n", p.Name, p.Describe())
	}
}

package service

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	succeeded  = record.DeployState_DEPLOY_STATE_SUCCEEDED
	inProgress = record.DeployState_DEPLOY_STATE_IN_PROGRESS
	superseded = record.DeployState_DEPLOY_STATE_SUPERSEDED
	rolledBack = record.DeployState_DEPLOY_STATE_ROLLED_BACK
)

// history has the deploys of one job.
type history []*record.Deploy

func (h history) Deploy(_ string, number uint32) *record.Deploy {
	for _, d := range h {
		if d.Number == number {
			return d
		}
	}
	return nil
}

func (h history) Deploys(_ string, yield func(*record.Deploy) bool) {
	for _, d := range h {
		if !yield(d) {
			return
		}
	}
}

func deploy(number, version uint32, state record.DeployState) *record.Deploy {
	return &record.Deploy{Number: number, Generation: version, State: state}
}

func TestRoutingDeploy(t *testing.T) {
	t.Parallel()
	first := deploy(1, 1, succeeded)
	for name, c := range map[string]struct {
		deploys                    history
		current, stable, own, want uint32
	}{
		"steady":                     {history{first}, 1, 1, 1, 1},
		"an old task in a deploy":    {history{first, deploy(2, 2, inProgress)}, 2, 1, 1, 1},
		"a new task in a deploy":     {history{first, deploy(2, 2, inProgress)}, 2, 1, 2, 2},
		"a new task in a rollback":   {history{first, deploy(2, 2, rolledBack)}, 1, 1, 2, 2},
		"during a change in place":   {history{first, deploy(2, 1, inProgress)}, 2, 1, 1, 2},
		"a change that was undone":   {history{first, deploy(2, 1, rolledBack)}, 1, 1, 2, 1},
		"the own deploy is not kept": {history{deploy(2, 2, succeeded), deploy(3, 3, inProgress)}, 3, 2, 1, 2},
		"no deploy has succeeded":    {history{deploy(1, 1, superseded), deploy(2, 2, inProgress)}, 2, 0, 1, 1},
		"a change that was superseded": {
			history{first, deploy(2, 1, superseded), deploy(3, 3, inProgress)}, 3, 1, 1, 1},
		"a change before a deploy": {
			history{first, deploy(2, 1, succeeded), deploy(3, 3, inProgress)}, 3, 2, 1, 2},
		"a task that a deploy has left behind": {
			history{first, deploy(2, 1, succeeded), deploy(3, 3, succeeded)}, 3, 3, 1, 2},
	} {
		job := &record.Job{Deploy: c.current, Stable: c.stable}
		require.Equal(t, c.want, RoutingDeploy(c.deploys, job, c.own).Number, name)
	}
}

package core

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A record that is too large for the journal would end the leadership at each check of the repository.
func TestRepository_IsRejectedIfItDoesNotFit(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.load()
	w.do("lead")
	var rejected *Error
	written := 0
	w.seen = func(r Ready) {
		written += len(r.Writes)
		for _, a := range r.Replies {
			rejected = a.Err
		}
	}
	w.request(SaveRepository{
		Repository: &record.Repository{
			Name: "shop", Jobs: []*record.RepositoryJob{{File: strings.Repeat("x", 500<<10)}},
		},
	})
	require.NotNil(t, rejected)
	require.Contains(t, rejected.Detail, "would have 500 KiB, and may have 490 KiB")
	require.Zero(t, written)
}

// beginRepositoryGroup returns a world with a repository, and a group of services that it has yet to send.
func beginRepositoryGroup(t *testing.T, names ...string) (w *budgetWorld, op PutGroup) {
	w = newBudgetWorld(t, 100)
	w.must(SaveRepository{Repository: &record.Repository{Name: "shop"}})
	for _, name := range names {
		text := `{"kind":"service","command":"new","resources":{"cpus":1,"memory":"64MiB"},"job":"` + name + `"}`
		job, err := admit.Restore([]byte(text), "", nil)
		require.NoError(t, err)
		op.Jobs = append(op.Jobs, job)
	}
	op.Supersede = true
	return w, op
}

func (w *budgetWorld) requestAsRepository(op Op) Result {
	w.requests++
	w.step(Request{ID: w.requests, Actor: RepositoryActor("shop"), Op: op})
	return w.reply.Result
}

func TestRepository_DoesNotReviveACancelledGroup(t *testing.T) {
	w, op := beginRepositoryGroup(t, "shop/prod/a")
	id := w.requestAsRepository(op).Group
	op.BasedOn = map[string]uint64{"shop/prod/a": w.core.intentOf("shop/prod/a").Revision}
	w.must(CancelGroup{ID: id})
	w.requestAsRepository(op)
	require.ErrorContains(t, w.reply.Err, "a cancel by")
}

func TestRepository_GetsTheOutcomeOfAGroupThatExpiresDuringItsCheck(t *testing.T) {
	w, op := beginRepositoryGroup(t, "shop/prod/a")
	id := w.requestAsRepository(op).Group
	w.must(CancelGroup{ID: id})
	for range maxFinishedGroups + 1 {
		w.must(op)
	}
	for range 2 {
		jobs := []*record.RepositoryJob{{Job: "shop/prod/a", Group: id}}
		w.must(SaveRepository{Repository: &record.Repository{Name: "shop", Jobs: jobs}})
		saved := w.records[record.RepositoryKey("shop")].(*record.Repository)
		require.True(t, saved.Jobs[0].Outcome.GetEndedByPerson())
	}
}

func TestRepository_GroupWaitsForAMigrationThatBeginsLater(t *testing.T) {
	w, op := beginRepositoryGroup(t, "shop/prod/a", "shop/prod/b")
	w.deploy("shop/prod/b", "service", object{"update": object{"before": object{"command": "./migrate"}}})
	w.requestAsRepository(op)
	require.Nil(t, w.reply.Err, "the migration has no agent yet")
	w.do("offer a1 cpus=40 mem=81920")
	w.do("settle shop/prod/a")
	require.EqualValues(t, 1, w.core.jobByKey["shop/prod/a"].rec.Stable)
	require.EqualValues(t, 1, w.core.jobByKey["shop/prod/b"].rec.LastDeploy)
	w.end("shop/prod/b--before", []string{"FINISHED"})
	require.EqualValues(t, 2, w.core.jobByKey["shop/prod/b"].rec.LastDeploy)
}

package core

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Another scheduler's machine may have known a time zone that this one lacks.
func TestRollBack_ToAScheduleThatDoesNotParse(t *testing.T) {
	w := newBudgetWorld(t, 100)
	for _, zone := range []string{"Europe/Berlin", "UTC"} {
		w.deploy("a/prod/tick", "cron", object{"schedule": object{"cron": "@daily", "zone": zone}})
	}
	key := record.DeployKey("a/prod/tick", 1)
	old := proto.CloneOf(w.records[key].(*record.Deploy))
	old.Spec = bytes.Replace(old.Spec, []byte("Europe/Berlin"), []byte("Europe/Nowhere"), 1)
	w.records[key] = old
	w.do("fail over")
	w.request(RollBack{Job: "a/prod/tick"})
	require.ErrorContains(t, w.reply.Err, "Europe/Nowhere")
	require.EqualValues(t, 2, w.core.jobByKey["a/prod/tick"].rec.Deploy)
}

func TestRedeploy_SkipsAFailedSecret(t *testing.T) {
	w := newRotationWorld(t)
	w.rotate()
	w.timeOut()
	// The command stands for a tag that has moved.
	moved := bytes.Replace(w.service().target().rec.Spec, []byte(`"two"`), []byte(`"moved"`), 1)
	w.must(PutJob{Job: w.job(moved), RedeployOf: w.service().rec.Deploy})
	w.requireRuns("moved", 1)
}

func TestRedeploy_RepeatsNoImageThatWasRolledBack(t *testing.T) {
	const isRejected = "example.com/site:latest still points to the image of deploy 2, which was rolled back"
	build := func(c *storageCluster, number int, fields ...string) PutJob {
		image := fmt.Sprintf(`"image":"example.com/site:latest@sha256:%064d"`, number)
		return c.put("service", frontend, 1, append(fields, image, `"ready":{"after":"1m"}`)...)
	}
	submit := func(c *storageCluster, op Op) {
		for _, a := range c.agents { // each list of agents resets this
			c.play(ImageSupport{a.name: {Mesos: placement.Support{Run: true}}})
		}
		c.must(op)
	}
	start := func(t *testing.T) *storageCluster {
		c := newStorageCluster(t, 1)
		submit(c, build(c, 1))
		c.run(120)
		return c
	}
	redeploy := func(c *storageCluster, number int) (problem string) {
		op := build(c, number)
		op.RedeployOf = c.jobRecord(frontend).Deploy
		return c.try(op)
	}
	for name, seconds := range map[string]int{"during its deploy": 0, "after its deploy": 120} {
		t.Run(name, func(t *testing.T) {
			c := start(t)
			submit(c, build(c, 2))
			c.run(seconds)
			require.Equal(t, seconds > 0, c.latestOf(frontend).State == deploySucceeded)
			submit(c, RollBack{Job: frontend})
			c.run(120)
			require.Contains(t, redeploy(c, 2), isRejected)
			require.Empty(t, redeploy(c, 1))
			require.Empty(t, redeploy(c, 3))
		})
	}
	t.Run("after a failed attempt to repair it", func(t *testing.T) {
		c := start(t)
		submit(c, build(c, 2))
		c.run(120)
		submit(c, build(c, 2, fitsNoAgent))
		c.run(11 * 60)
		submit(c, RollBack{Job: frontend, To: 1})
		c.run(120)
		require.Contains(t, redeploy(c, 2), isRejected)

		submit(c, build(c, 2, fitsNoAgent))
		c.run(11 * 60)
		require.Empty(t, redeploy(c, 2), "somebody has deployed it since the rollback")
	})
	t.Run("a cancelled bounce does not count", func(t *testing.T) {
		c := start(t)
		submit(c, Bounce{Job: frontend})
		submit(c, RollBack{Job: frontend})
		c.run(120)
		submit(c, build(c, 2))
		c.run(120)
		require.Empty(t, redeploy(c, 1))
	})
	t.Run("a failed deploy is retried", func(t *testing.T) {
		c := start(t)
		submit(c, build(c, 2, fitsNoAgent))
		c.run(11 * 60)
		require.Equal(t, deployRolledBack, c.latestOf(frontend).State)
		require.Empty(t, redeploy(c, 2))
	})
}

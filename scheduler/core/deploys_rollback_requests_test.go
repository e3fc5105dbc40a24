package core

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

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

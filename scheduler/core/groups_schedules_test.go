package core

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// The cron cannot return to a time zone that this machine lacks. The group's other jobs still return.
func TestGroup_RollbackToAScheduleThatDoesNotParse(t *testing.T) {
	w := newBudgetWorld(t, 100)
	w.deploy("a/prod/work", "batch", object{"command": "old"})
	w.deploy("a/prod/tick", "cron", object{"schedule": object{"cron": "@daily", "zone": "Europe/Berlin"}})
	w.do(`group {"job":"a/prod/work","kind":"batch","command":"new"} ` +
		`{"job":"a/prod/tick","kind":"cron","schedule":{"cron":"@daily"}} {"job":"a/prod/site","kind":"service"}`)
	id := w.reply.Result.Group
	key := record.DeployKey("a/prod/tick", 1)
	old := proto.CloneOf(w.records[key].(*record.Deploy))
	old.Spec = bytes.Replace(old.Spec, []byte("Europe/Berlin"), []byte("Europe/Nowhere"), 1)
	w.records[key] = old
	w.do("fail over")

	w.must(CancelGroup{ID: id})
	w.drain()
	g := w.records[record.GroupKey(id)].(*record.Group)
	require.Contains(t, g.Members[1].Reason, `its rollback failed: time zone "Europe/Nowhere"`)
	require.EqualValues(t, 2, w.core.jobByKey["a/prod/tick"].rec.Deploy)
	require.Equal(t, "old", w.core.jobByKey["a/prod/work"].target().class.spec.Command)
	require.Equal(t, deployFailed, g.State, g.Reason)
}

package core

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// act performs one action of TestTimedScale_AndDeploys.
func (c scalingCluster) act(action string) {
	const v2, before = `"env":{"V":"2"}`, `"update":{"before":{"command":"./migrate"}}`
	switch verb, n, _ := strings.Cut(action, " "); verb {
	case "scale":
		c.submit(ScaleJob{Job: scaledJob, Instances: c.int(n)})
	case "override":
		c.submit(ScaleJob{Job: scaledJob, Instances: c.int(n), Until: c.now + 60*minute})
	case "put":
		c.submit(c.file(c.int(n)))
	case "deploy":
		c.submit(c.file(c.int(n), v2))
	case "migrate":
		c.submit(c.file(c.int(n), v2, before))
	case "migrated":
		t := c.live(scaledJob + "--before")[0]
		c.end(c.agent(t.Agent), t.Id, MesosFinished)
	case "failing-group-put":
		c.startGroup(c.file(c.int(n)), c.service("web/prod/toobig", 99))
	case "failing-group-deploy":
		c.startGroup(c.file(c.int(n), v2), c.service("web/prod/toobig", 99))
	case "pause":
		c.submit(SteerDeploy{Job: scaledJob, Action: SteerPause})
	case "rollback":
		c.submit(RollBack{Job: scaledJob})
	case "minutes":
		c.pass(int64(c.int(n)) * minute)
	default:
		c.t.Fatalf("unknown action %q", action)
	}
}

// The first file has 2 instances, and an override lasts an hour.
func TestTimedScale_AndDeploys(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		actions       string
		during, after int
		warns         bool
	}{
		{"override 5, put 2", 5, 2, false},
		{"override 5, deploy 2", 5, 2, false},
		{"override 1, deploy 2", 1, 2, false},
		{"override 5, put 3", 3, 3, true},
		{"override 5, put 5", 5, 5, true},
		{"override 5, deploy 3", 3, 3, true},
		{"scale 3, override 5, deploy 2", 5, 2, false},
		{"put 3, override 5, deploy 3", 5, 3, false},
		{"put 3, override 5, deploy 2", 2, 2, true},
		{"override 5, deploy 2, rollback", 5, 2, false},
		{"override 5, deploy 2, minutes 5, rollback", 5, 2, false},
		{"override 5, deploy 3, rollback", 5, 2, true},
		{"override 5, deploy 3, pause, minutes 61, rollback", 2, 2, true},
		{"deploy 3, scale 4, rollback", 4, 4, false},
		{"deploy 3, override 5, rollback", 5, 2, false},
		{"override 5, migrate 2, minutes 1, migrated", 5, 2, false},
		{"override 5, migrate 3, minutes 1, migrated", 3, 3, true},
		{"migrate 3, override 5, minutes 1, migrated", 5, 3, false},
		{"override 5, failing-group-deploy 2", 5, 2, false},
		{"override 5, failing-group-deploy 3", 5, 2, true},
		{"override 5, failing-group-put 3", 5, 2, true},
		{"failing-group-deploy 3, minutes 2, scale 4", 4, 4, false},
	} {
		t.Run(test.actions, func(t *testing.T) {
			c := newScalingCluster(t)
			warns := false
			c.seen = func(r Ready) {
				for _, reply := range r.Replies {
					require.Nil(t, reply.Err)
					warnings := strings.Join(reply.Result.Warnings, "")
					warns = warns || strings.Contains(warnings, "ends the temporary scale")
				}
			}
			for action := range strings.SplitSeq(test.actions, ", ") {
				c.act(action)
			}
			c.pass(30 * minute)
			require.Equal(t, test.during, len(c.ready(scaledJob)), "during the override")
			c.pass(31 * minute)
			require.Equal(t, test.after, len(c.ready(scaledJob)), "afterwards")
			require.Equal(t, test.warns, warns, "warning")
		})
	}
}

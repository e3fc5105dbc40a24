package core

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Old tasks that are about to stop do not count, so a deploy leaves a service even without
// moving instances afterwards.
func TestSpread_StaysEvenAcrossDeploys(t *testing.T) {
	t.Parallel()
	for _, update := range []string{`{}`, `{"batch":2}`, `{"batch":"50%"}`, `{"batch":"100%"}`,
		`{"batch":3,"stop_first":true}`, `{"surge":"1","batch":4}`,
		`{"strategy":"blue-green"}`, `{"strategy":"canary","steps":[{"instances":"2"}]}`} {
		t.Run(update, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 3)
			for version := range 8 {
				c.deploy(
					fmt.Sprintf(
						`{"job":"web/prod/site","kind":"service","instances":7,"spread":"rack","env":{"V":"%d"},"update":%s}`, version, update))
				c.pass(30 * minute)
				require.Nil(t, c.core.jobByKey["web/prod/site"].rollout)
				require.Equal(t, "3/2/2", c.racks("web/prod/site"), "after deploy %d", version+1)
			}
			require.NotContains(t, c.out.String(), "moves:")
		})
	}
}

// After any deploys, scaling and losses, no two racks differ by more than one instance once
// everything is at rest.
func TestSpread_EvensOut(t *testing.T) {
	t.Parallel()
	for seed := range uint64(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			rng := rand.New(rand.NewPCG(seed, 0))
			c := newCluster(t, 3+int(seed%2))
			instances, version := 1+rng.IntN(12), 0
			bad := map[uint32]bool{} // deploys that fail, and return
			c.fails = func(deploy uint32) bool { return bad[deploy] }
			put := func() {
				version++
				if j := c.core.jobByKey["web/prod/site"]; j != nil && version%3 == 0 {
					bad[j.nextDeploy()] = true
				}
				update := []string{`{}`, `{"batch":2}`, `{"batch":"50%"}`, `{"batch":"100%"}`,
					`{"stop_first":true,"batch":2}`, `{"strategy":"blue-green","keep":"1m"}`}[rng.IntN(6)]
				c.deploy(
					fmt.Sprintf(
						`{"job":"web/prod/site","kind":"service","instances":%d,"spread":"rack","env":{"V":"%d"},"update":%s}`, instances, version, update))
			}
			put()
			var done []string
			for range 12 {
				desc := []string{"deploy", "scale", "lose", "return", "bounce", "restart"}[rng.IntN(6)]
				done = append(done, desc)
				switch desc {
				case "deploy":
					put()
				case "scale":
					instances = 1 + rng.IntN(12)
					done = append(done, fmt.Sprint("to ", instances))
					c.submit(ScaleJob{Job: "web/prod/site", Instances: instances})
				case "lose":
					c.rack("r1", false)
				case "return":
					c.rack("r1", true)
				case "bounce":
					c.submit(Bounce{Job: "web/prod/site", Incremental: rng.IntN(2) == 0})
				case "restart":
					c.submit(RestartInstance{Job: "web/prod/site", Instance: uint32(rng.IntN(instances))})
				}
				if rng.IntN(3) == 0 {
					c.pass(rng.Int64N(minute)) // the next one may interrupt this one
					continue
				}
				c.pass(90 * minute)
				j := c.core.jobByKey["web/prod/site"]
				require.Nil(t, j.rollout, "%s: the deploy is over", done)
				counts := strings.Split(c.racks("web/prod/site"), "/")
				require.LessOrEqual(t, c.int(counts[0])-c.int(counts[len(counts)-1]), 1, "%s: %v", done, counts)
			}
		})
	}
}

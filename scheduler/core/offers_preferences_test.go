package core

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// countByAgent returns how many instances of a service run on each agent.
func (c *cluster) countByAgent(job string) map[string]int {
	n := map[string]int{}
	for _, s := range c.core.jobByKey[job].slots {
		for _, t := range s.live {
			if t.launched() {
				n[t.rec.Agent]++
			}
		}
	}
	return n
}

// racksJoin brings racks back. As Mesos does, their agents make offers, unless the framework wants none.
func (c *cluster) racksJoin(names ...string) {
	for _, name := range names {
		c.rack(name, true)
		for _, a := range c.agents {
			if a.rack == name && !c.core.offers.suppressed {
				c.offerAll(a)
			}
		}
	}
	c.play()
}

// requireEven checks that racks differ by at most one instance, and the hosts of a rack too.
func (c *cluster) requireEven(job string, done []string) {
	racks, on := map[string][]int{}, c.countByAgent(job)
	for _, a := range c.agents {
		if a.up {
			racks[a.rack] = append(racks[a.rack], on[a.name])
		}
	}
	var sums []int
	for rack, hosts := range racks {
		least, limit, sum := hosts[0], hosts[0], 0
		for _, n := range hosts {
			least, limit, sum = min(least, n), max(limit, n), sum+n
		}
		require.LessOrEqual(c.t, limit-least, 1, "%s: hosts of %s: %v", done, rack, hosts)
		sums = append(sums, sum)
	}
	for _, n := range sums {
		require.LessOrEqual(c.t, n-sums[0], 1, "%s: racks: %v", done, sums)
		require.LessOrEqual(c.t, sums[0]-n, 1, "%s: racks: %v", done, sums)
	}
}

// Whatever is done to a service that is spread over racks and hosts, both are even once everything
// is at rest.
func TestSpread_EvensOutRacksAndTheirHosts(t *testing.T) {
	t.Parallel()
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			rng := rand.New(rand.NewPCG(seed, 0))
			c := newCluster(t, 3)
			for i := range 4 { // racks of different sizes
				c.agents = append(c.agents, &clusterAgent{
					name:  fmt.Sprint("b", i),
					rack:  fmt.Sprint("r", 1+i/3),
					up:    true,
					cpus:  16_000,
					tasks: map[string]int64{},
				})
			}
			c.play(c.list())
			instances, version := 1+rng.IntN(20), 0
			put := func() {
				version++
				c.deploy(
					fmt.Sprintf(
						`{"job":"web/prod/site","kind":"service","instances":%d,"spread":"rack, host","env":{"V":"%d"}}`, instances, version))
			}
			put()
			var done []string
			for range 8 {
				desc := []string{"deploy", "scale", "lose", "return"}[rng.IntN(4)]
				done = append(done, desc)
				switch desc {
				case "deploy":
					put()
				case "scale":
					instances = 1 + rng.IntN(20)
					done = append(done, fmt.Sprint("to ", instances))
					c.submit(ScaleJob{Job: "web/prod/site", Instances: instances})
				case "lose":
					c.rack("r1", false)
				case "return":
					c.rack("r1", true)
				}
				c.pass(180 * minute)
				c.requireEven("web/prod/site", done)
			}
		})
	}
}

// Whatever is done to a service with a min_share, enough instances are where its condition holds once
// everything is at rest, and the spread is as even as that allows.
func TestMinShare_Returns(t *testing.T) {
	t.Parallel()
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			rng := rand.New(rand.NewPCG(seed, 0))
			c := newCluster(t, 3)
			instances, version := 1+rng.IntN(12), 0
			put := func() {
				version++
				c.deploy(
					fmt.Sprintf(`{"job":"web/prod/site","kind":"service","instances":%d,"min_share":{"rack != r1":"70%%"},"spread":"host","env":{"V":"%d"}}`, instances, version))
			}
			put()
			var done []string
			for range 8 {
				desc := []string{"deploy", "scale", "lose", "return", "lose others", "return others"}[rng.IntN(6)]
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
					c.racksJoin("r1")
				case "lose others":
					c.rack("r2", false)
					c.rack("r3", false)
				case "return others":
					c.racksJoin("r2", "r3")
				}
				c.pass(180 * minute)
				if c.core.jobByKey["web/prod/site"].rollout != nil {
					continue // old tasks wait for their replacements
				}
				elsewhere, sum := 0, 0
				for agent, n := range c.countByAgent("web/prod/site") {
					if sum += n; c.agent(agent).rack == "r1" {
						elsewhere += n
					}
				}
				limit := instances * 3 / 10
				if c.agent("a1").up { // there is capacity
					require.LessOrEqual(t, elsewhere, limit, "%s: %d instances", done, instances)
					require.Equal(t, instances, sum, "%s", done)
				} else if c.agent("a0").up {
					require.GreaterOrEqual(t, sum, limit, "%s", done)
				}
			}
		})
	}
}

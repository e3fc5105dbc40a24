package preflight

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStop_Needs(t *testing.T) {
	for name, example := range map[string]struct {
		stop Stop
		want []System
	}{
		"a plain command":                  {Stop{}, nil},
		"a new image":                      {Stop{UsesImages: true}, []System{Registry}},
		"the same image on the same agent": {Stop{UsesImages: true, HasImages: true}, nil},
		"secrets":                          {Stop{UsesVault: true}, []System{Vault}},
		"a task that gets requests":        {Stop{UsesBalancer: true, IsRegistered: true}, []System{Balancer}},
		"a task that gets none":            {Stop{UsesBalancer: true}, nil},
		"leaving the load balancer":        {Stop{IsRegistered: true}, nil},
	} {
		for system := range NumSystems {
			require.Equal(t, slices.Contains(example.want, system), example.stop.Needs(system), name)
		}
	}
}

func TestCheck(t *testing.T) {
	var c Check
	expect := func(now int64, begins bool, problem string, works bool, why string) {
		t.Helper()
		require.Equal(t, begins, c.Begin(now), why)
		gotProblem, gotWorks := c.Result()
		require.Equal(t, problem, gotProblem, why)
		require.Equal(t, works, gotWorks, why)
	}
	expect(0, true, "", false, "nothing is known")
	expect(14_999, false, "", false, "one request at a time")
	expect(15_000, true, "", false, "a lost request is repeated")
	c.Finish(20_000, "sealed")
	expect(24_999, false, "sealed", false, "a result counts for five seconds")
	expect(25_000, true, "sealed", false, "a problem stands until the next result")
	c.Finish(30_000, "")
	expect(34_999, false, "", true, "the system is back")
	expect(35_000, true, "", false, "a success expires")
	c.Finish(40_000, "sealed")
	expect(900_000, true, "", false, "an earlier outage explains nothing")
}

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
		"a plain command":           {Stop{}, nil},
		"a new image":               {Stop{Images: []string{"a"}}, []System{Registry}},
		"a new artifact":            {Stop{Artifacts: []string{"a"}}, []System{Artifacts}},
		"stored secrets":            {Stop{UsesSecrets: true}, []System{Secrets}},
		"secrets":                   {Stop{UsesVault: true}, []System{Vault}},
		"a task that gets requests": {Stop{UsesBalancer: true, IsRegistered: true}, []System{Balancer}},
		"a task that gets none":     {Stop{UsesBalancer: true}, nil},
		"leaving the load balancer": {Stop{IsRegistered: true}, nil},
	} {
		for system := range NumSystems {
			require.Equal(t, slices.Contains(example.want, system), example.stop.Needs(system), name)
		}
	}
}

// waitingStop is a stop with the checks of its deploy.
type waitingStop struct {
	*testing.T
	Checks
	stop Stop
}

func (w *waitingStop) expect(now int64, requests []System, problem string, works bool, why string) {
	w.Helper()
	v, got := w.Advance(now, w.stop)
	require.Equal(w, requests, got, why)
	require.Equal(w, problem, v.Problem, why)
	require.Equal(w, works, v.Works, why)
	require.Greater(w, v.DueAt, now, why)
}

var sealed = []Failure{{Problem: "sealed"}}

func TestChecks_OfOneSystem(t *testing.T) {
	w, vault := &waitingStop{T: t, stop: Stop{UsesVault: true}}, []System{Vault}
	w.expect(0, vault, "", false, "nothing is known")
	w.expect(34_999, nil, "", false, "one request at a time")
	w.expect(35_000, vault, "", false, "a lost request is repeated")
	w.Finish(40_000, Vault, sealed)
	w.expect(44_999, nil, "sealed", false, "a result counts for five seconds")
	w.expect(45_000, vault, "sealed", false, "a problem stands until the next result")
	w.Finish(50_000, Vault, nil)
	w.expect(54_999, nil, "", true, "the system is back")
	w.expect(55_000, vault, "", false, "a success expires")
	w.Finish(60_000, Vault, sealed)
	w.expect(900_000, vault, "", false, "an earlier outage explains nothing")
}

func TestChecks_OfTwoSystems(t *testing.T) {
	w := &waitingStop{T: t, stop: Stop{UsesVault: true, Images: []string{"new"}}}
	w.expect(0, []System{Vault, Registry}, "", false, "both at once")
	w.Finish(1000, Registry, nil)
	w.Finish(1000, Vault, sealed)
	w.expect(6000, []System{Vault}, "sealed", false, "a wait for Vault spends no pulls")
	w.Finish(13_000, Vault, nil)
	w.expect(13_000, []System{Registry}, "", false, "the registry's result is old")
	w.expect(22_000, nil, "", false, "Vault's result does not age meanwhile")
	w.Finish(23_000, Registry, nil)
	w.expect(27_999, nil, "", true, "two slow systems count together")
	w.expect(28_000, []System{Vault, Registry}, "", false, "and expire together")
}

func TestChecks_ACopyOnTheAgentHoldsNothing(t *testing.T) {
	w := &waitingStop{T: t, stop: Stop{Images: []string{"new"}}}
	w.Finish(0, Registry, []Failure{{Problem: "gone", Digest: "cached"}})
	w.expect(1, nil, "", true, "the agent has it")
	w.stop.Images = append(w.stop.Images, "cached")
	w.expect(1, nil, "gone", false, "another agent lacks it")
}

package placement

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Ports that are reserved for the role are used before others, in rotation.
func TestPorts_ReservedFirst(t *testing.T) {
	t.Parallel()
	p := New(nil)
	offer := func(id string, reserved int, ports ...PortRange) {
		p.AddOffers([]Offer{{ID: id, Agent: "a", Ports: ports, Reserved: reserved}})
	}
	offer("o1", 1, PortRange{10, 12}, PortRange{1, 5})
	offer("o2", 1, PortRange{20, 20}, PortRange{30, 39})
	a := p.agents["a"]
	require.Equal(t, 19, a.nports)
	require.Equal(t, []uint32{10, 11}, p.takePorts(a, &Class{ports: 2}))
	require.Equal(t, []uint32{12}, p.takePorts(a, &Class{ports: 1}))
	require.Equal(t, []uint32{20, 30}, p.takePorts(a, &Class{ports: 2}), "none reserved is left")
	require.Equal(t, []uint32{31}, p.takePorts(a, &Class{ports: 1}))

	p.release(a)
	offer("o3", 1, PortRange{10, 12}, PortRange{30, 39})
	require.Equal(t, []uint32{10}, p.takePorts(a, &Class{ports: 1}), "rather than 32")
	require.Equal(t, []uint32{11}, p.takePorts(a, &Class{ports: 1}), "not 10, which may just have been freed")
}

func TestTakePorts_FixedPortsOfOtherJobsGoLast(t *testing.T) {
	t.Parallel()
	p := New(nil)
	p.AddOffers([]Offer{{ID: "o", Agent: "a", Ports: []PortRange{{80, 80}, {90, 90}}, Reserved: 1}})
	p.ReservePorts("web/prod/edge", &Class{fixedPorts: []fixedPort{{number: 80}}})
	require.Equal(t, []uint32{90}, p.takePorts(p.agents["a"], &Class{ports: 1}))
	require.Equal(t, []uint32{80}, p.takePorts(p.agents["a"], &Class{ports: 1}))
}

func TestTakePorts_PortsBelowTheDefaultRangeGoLast(t *testing.T) {
	t.Parallel()
	p := New(nil)
	ports := []PortRange{{80, 80}, {5432, 5432}, {31000, 31001}}
	p.AddOffers([]Offer{{ID: "o", Agent: "a", Ports: ports, Reserved: 1}})
	p.agents["a"].nextPort = 31001
	for _, want := range []uint32{31001, 31000, 80, 5432} {
		require.Equal(t, []uint32{want}, p.takePorts(p.agents["a"], &Class{ports: 1}))
	}
}

package volumes

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// volumeWorld is a world with its own cluster, so that all reservations are the test's.
type volumeWorld struct {
	*e2e.World
	scheduler  *e2e.Scheduler
	nameserver string // host:port
}

func beginVolumes(t *testing.T, c *e2e.Cluster, flags ...string) *volumeWorld {
	t.Helper()
	nameserver := testport.Address(t)
	s, err := c.StartScheduler(t.Context(), "volumes", append(flags, "--dns-listen", nameserver)...)
	require.NoError(t, err)
	w := &volumeWorld{e2e.NewWorld(t, s.URL), s, nameserver}
	w.Cluster, w.Team = c, "shop"
	return w
}

func (w *volumeWorld) onlyVolume() api.PersistentVolume {
	w.Helper()
	all := w.AllVolumes()
	require.Len(w, all, 1)
	return all[0]
}

// dirOf returns the directory of a volume on the root disk of a real agent.
func (w *volumeWorld) dirOf(v api.PersistentVolume) string {
	return filepath.Join(w.Cluster.Real.Agent(v.Host).WorkDir(), "volumes/roles/perigee", v.ID)
}

// reservations has amounts in thousandths of a CPU or MiB, by "VOLUME RESOURCE". The volume itself is the resource size.
type reservations map[string]int64

func (r reservations) add(volume, resource string, amount float64) {
	r[volume+" "+resource] += int64(math.Round(1000 * amount))
}

// reservedInMesos returns all reservations of active agents, including those without a label.
func (w *volumeWorld) reservedInMesos() reservations {
	w.Helper()
	type resource struct {
		Name         string
		Scalar       struct{ Value float64 }
		Disk         struct{ Persistence *struct{} }
		Reservations []struct {
			Labels struct{ Labels []struct{ Key, Value string } }
		}
	}
	var response struct {
		GetAgents struct {
			Agents []struct {
				Active bool
				Total  []resource `json:"total_resources"`
			}
		} `json:"get_agents"`
	}
	require.NoError(w, w.Cluster.Operate(map[string]any{"type": "GET_AGENTS"}, &response))
	all := reservations{}
	for _, agent := range response.GetAgents.Agents {
		for _, r := range agent.Total {
			if !agent.Active || len(r.Reservations) == 0 {
				continue
			}
			labels := map[string]string{}
			for _, l := range r.Reservations[0].Labels.Labels {
				labels[l.Key] = l.Value
			}
			if r.Disk.Persistence != nil {
				r.Name = "size"
			}
			all.add(cmp.Or(labels["perigee.volume"], "unlabeled"), r.Name, r.Scalar.Value)
		}
	}
	return all
}

func (w *volumeWorld) reservedInPerigee() reservations {
	all := reservations{}
	for _, v := range w.AllVolumes() {
		all.add(v.ID, "size", float64(v.Size/api.MiB))
		all.add(v.ID, "cpus", v.Reserved.CPUs)
		all.add(v.ID, "mem", float64(v.Reserved.Memory/api.MiB))
		all.add(v.ID, "disk", float64(v.Reserved.Disk/api.MiB))
	}
	maps.DeleteFunc(all, func(_ string, amount int64) bool { return amount == 0 })
	return all
}

// awaitReserved waits until Mesos has exactly the reservations that Perigee lists, and each volume has these amounts.
func (w *volumeWorld) awaitReserved(volumes int, size api.Bytes, cpus float64) {
	w.Helper()
	require.EventuallyWithT(w, func(t *assert.CollectT) {
		all := w.AllVolumes()
		require.Len(t, all, volumes)
		for _, v := range all {
			require.Equal(t, size, v.Size)
			require.InDelta(t, cpus, v.Reserved.CPUs, 1e-6)
		}
		require.Equal(t, w.reservedInPerigee(), w.reservedInMesos())
	}, e2e.Timeout, 100*time.Millisecond)
}

// removeWithVolumes removes a job and all volumes, and waits until Mesos has no reservation.
func (w *volumeWorld) removeWithVolumes(job string) {
	w.Helper()
	w.Must("job", "remove", "--yes", job)
	for _, v := range w.AllVolumes() {
		w.Await(job, "its task has ended", func() bool { return w.CLI("volume", "remove", "--yes", v.ID).Code == 0 })
	}
	w.awaitReserved(0, 0, 0)
}

// resolve returns the address of an instance in DNS, or "".
func (w *volumeWorld) resolve(name string, instance int) string {
	w.Helper()
	query := new(dns.Msg).SetQuestion(fmt.Sprintf("%d.%s.test.shop.perigee.", instance, name), dns.TypeA)
	r, _, err := (&dns.Client{Timeout: e2e.Timeout}).Exchange(query, w.nameserver)
	require.NoError(w, err)
	if len(r.Answer) == 0 {
		return ""
	}
	return dns.Field(r.Answer[0], 1)
}

// awaitOutput waits until a command prints a text.
func awaitOutput(w *e2e.World, text string, args ...string) {
	w.Helper()
	require.EventuallyWithT(w, func(t *assert.CollectT) {
		require.Contains(t, w.CLIQuietly(args...), text)
	}, e2e.Timeout, 200*time.Millisecond)
}

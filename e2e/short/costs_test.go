package short

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/stretchr/testify/require"
)

// frameworkCounters names the master's counters below master/frameworks/NAME/ID/, which it has since Mesos 1.7.
var frameworkCounters = map[string]string{
	"events/update": "status updates", "offers/sent": "offers", "calls/acknowledge": "calls: ACKNOWLEDGE",
	"calls/accept": "calls: ACCEPT", "calls/revive": "calls: REVIVE", "calls/decline": "calls: DECLINE",
}

const containersStarted = "containers started"

// costs returns what a contestant has used so far, by name.
func (c *contestant) costs() map[string]float64 {
	costs := c.cpuCosts()
	costs["KiB on loopback"] = c.loopbackBytes() / 1024
	for name, value := range c.masterMetrics() {
		if parts := strings.SplitN(name, "/", 5); len(parts) == 5 && frameworkCounters[parts[4]] != "" {
			costs[frameworkCounters[parts[4]]] += value
		}
	}
	for _, a := range c.cluster.Agents {
		sandboxes, err := filepath.Glob(filepath.Join(a.WorkDir(), "slaves/*/frameworks/*/executors/*/runs/*-*"))
		require.NoError(c, err)
		costs[containersStarted] += float64(len(sandboxes))
	}
	return costs
}

func (c *contestant) masterMetrics() (metrics map[string]float64) {
	resp, err := (&http.Client{Timeout: runTimeout}).Get("http://" + c.cluster.Master() + "/metrics/snapshot")
	require.NoError(c, err)
	defer resp.Body.Close()
	require.NoError(c, json.NewDecoder(resp.Body).Decode(&metrics))
	return metrics
}

// loopbackBytes counts the traffic of the whole network namespace, with the headers of TCP and IP.
func (c *contestant) loopbackBytes() float64 {
	devices, err := os.ReadFile("/proc/self/net/dev")
	require.NoError(c, err)
	_, counters, found := strings.Cut(string(devices), " lo:")
	require.True(c, found, "no loopback device")
	bytes, err := strconv.ParseFloat(strings.Fields(counters)[0], 64)
	require.NoError(c, err)
	return bytes
}

// cpuCosts returns CPU times in ms. Executors include everything that agents start: tasks, and Mesos's helpers.
func (c *contestant) cpuCosts() map[string]float64 {
	all := c.processTimes()
	master, scheduler, agents, executors := all[c.cluster.MasterPID()].own, all[c.schedulerPID].own, 0.0, 0.0
	for _, a := range c.cluster.Agents {
		agents, executors = agents+all[a.PID()].own, executors+descendantsTime(all, a.PID())
	}
	return map[string]float64{
		"CPU ms: master": master, "CPU ms: agents": agents, "CPU ms: scheduler": scheduler,
		"CPU ms: executors": executors, "CPU ms: total": master + agents + scheduler + executors,
	}
}

// processTime has the CPU time of a process, and of the children that it has reaped, in ms.
type processTime struct {
	parent      int
	own, reaped float64
}

func (c *contestant) processTimes() map[int]processTime {
	const msPerTick = 10
	entries, err := os.ReadDir("/proc")
	require.NoError(c, err)
	all := map[int]processTime{}
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		stat, err := os.ReadFile(filepath.Join("/proc", e.Name(), "stat"))
		if err != nil {
			continue // it has exited
		}
		fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
		field := func(n int) float64 { // numbered as in proc(5)
			value, err := strconv.ParseFloat(fields[n-3], 64)
			require.NoError(c, err)
			return value
		}
		all[pid] = processTime{int(field(4)), (field(14) + field(15)) * msPerTick, (field(16) + field(17)) * msPerTick}
	}
	return all
}

func descendantsTime(all map[int]processTime, pid int) float64 {
	total := all[pid].reaped
	for child, p := range all {
		if p.parent == pid {
			total += p.own + descendantsTime(all, child)
		}
	}
	return total
}

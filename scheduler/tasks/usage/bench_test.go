package usage_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage"
)

// responses holds each agent's response, with all statistics that Mesos's isolators report.
type responses map[string]string

func (a responses) RoundTrip(r *http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: 200, Body: io.NopCloser(strings.NewReader(a[r.Host]))}, nil
}

// BenchmarkRound measures all 100,000 tasks on 1,000 agents once.
func BenchmarkRound(b *testing.B) {
	all, agents := responses{}, []*usage.Agent{}
	for i := range 1000 {
		host := fmt.Sprint("host-", i)
		var entries []string
		for j := range 100 {
			entries = append(entries,
				fmt.Sprintf(`{"container_id":"9c1f9f9e-7c35-4b3c-a84b-2f4a0d1be%03d","executor_id":"task-%d-%d","executor_name":"perigee","framework_id":"0f9a6d1e-1c2b-4c59-9a3e-5b0c1f2d3e4f-0000","source":"",`+
					`"statistics":{"cpus_limit":0.51,"cpus_nr_periods":769021,"cpus_nr_throttled":1046,"cpus_system_time_secs":34.2,"cpus_throttled_time_secs":352.5,"cpus_user_time_secs":96.8,"disk_limit_bytes":104857600,"disk_used_bytes":1048576,`+
					`"mem_anon_bytes":48452608,"mem_cache_bytes":36,"mem_critical_pressure_counter":0,"mem_file_bytes":260165632,"mem_limit_bytes":7650410496,"mem_low_pressure_counter":0,"mem_mapped_file_bytes":7159808,"mem_medium_pressure_counter":0,"mem_rss_bytes":51059,"mem_swap_bytes":0,"mem_total_bytes":50,"timestamp":%d.5},`+
					`"status":{"container_id":{"value":"9c1f9f9e"},"executor_pid":4711,"network_infos":[{"ip_addresses":[{"ip_address":"10.0.0.1"}]}]}}`, j, i, j, 1_700_000_000+i))
		}
		all[host] = "[" + strings.Join(entries, ",") + "]"
		agents = append(agents, &usage.Agent{URL: "http://" + host, Host: host})
	}
	launched := time.Now().Add(-time.Minute)
	m := usage.New(usage.Options{Interval: 30 * time.Second, Transport: all, IsLeader: func() bool { return true },
		Agents:  func() []*usage.Agent { return agents },
		Running: func(task string) *record.Task { return &record.Task{Id: task, LaunchedAt: launched.UnixMilli()} }})
	b.ReportAllocs()
	for b.Loop() {
		for _, a := range agents {
			m.Measure(b.Context(), a)
		}
	}
}

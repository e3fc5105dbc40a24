package placement

import (
	"encoding/json"
	"fmt"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// BenchmarkPass places 10,000 tasks of 500 services in one pass. A fifth of them have ports, a limit
// per host or a spread over racks.
func BenchmarkPass(b *testing.B) {
	for _, agents := range []int{1_000, 10_000} {
		b.Run(fmt.Sprintf("agents=%d", agents), func(b *testing.B) { benchmarkPass(b, agents, nil) })
	}
}

// BenchmarkPassWishes is BenchmarkPass with a fifth of the services wanting more of their agents.
func BenchmarkPassWishes(b *testing.B) {
	for _, agents := range []int{1_000, 10_000} {
		b.Run(fmt.Sprintf("agents=%d", agents), func(b *testing.B) {
			benchmarkPass(b, agents, []string{
				`{"prefer":["ssd = true","rack in (r1, r2, r3)"]}`,
				`{"spread":"zone, rack"}`,
				`{"spread":"rack, host"}`,
				`{"min_share":{"ssd != true":"70%"}}`,
				`{"near":{"team0/prod/service-0":"rack"}}`,
				`{"apart":{"team1/prod/*-1":"host"}}`,
			})
		})
	}
}

// BenchmarkPassCached is BenchmarkPass with a fifth of the services having an artifact, which many agents have.
func BenchmarkPassCached(b *testing.B) {
	benchmarkPass(b, 10_000, []string{`{"artifacts":[{"uri":"https://example.com/app.pex","sha256":"abc"}]}`})
}

// benchmarkPass places tasks of services, of which some have the given fields: one in five gets the
// next of them.
func benchmarkPass(b *testing.B, agents int, fields []string) {
	const services, instances = 500, 20
	offers := make([]Offer, agents)
	for i := range offers {
		id := fmt.Sprint("a", i)
		offers[i] = Offer{ID: id, Agent: id, Host: id,
			Free: Amounts{CPUs: 32_000, Memory: 131_072_000, Disk: 100_000_000}, Ports: []PortRange{{31000, 31999}},
			Attributes: Attributes{
				{"rack", fmt.Sprint("r", i%40)}, {"ssd", fmt.Sprint(i%4 == 0)}, {"zone", fmt.Sprint("z", i%3)},
			}}
	}
	specs := make([]api.Spec, services)
	for i := range specs {
		text := fmt.Sprintf(
			`{"job":"team%d/prod/service-%d","kind":"service","resources":{"cpus":%g,"memory":"%dMiB"}}`,
			i%20, i, 0.1*float64(1+i%20), 64*(1+i%16))
		spec, err := api.ParseSpec([]byte(text))
		require.NoError(b, err)
		switch i % 15 {
		case 0:
			spec.Ports = []string{"http", "admin"}
		case 5:
			spec.Limits = map[string]int{"host": 1}
		case 10:
			spec.Spread = "rack"
		}
		if i%5 == 1 && fields != nil {
			require.NoError(b, json.Unmarshal([]byte(fields[i/5%len(fields)]), spec))
		}
		specs[i] = spec.WithDefaults()
	}
	placed := 0
	for b.Loop() {
		b.StopTimer()
		p := New(nil)
		p.Begin(1)
		for i := range specs {
			siblings := NewSiblings()
			req, err := ParseRequirements(&specs[i])
			require.NoError(b, err)
			cl := NewClass(req, Runtime{}, 1, Amounts{CPUs: 10, Memory: 32_000}, siblings)
			for n := range instances {
				t := &attempt{
					cl: cl,
					rec: &record.Task{
						Id: fmt.Sprint(i, "-", n), Job: cl.Job, State: record.TaskState_TASK_STATE_PENDING,
					},
				}
				p.Track(t)
				p.Enqueue(t)
			}
		}
		p.AddOffers(offers)
		p.cachedOn["abc"] = p.all[len(p.all)-maxCachedOn:]
		runtime.GC()
		b.StartTimer()
		p.Pass(func(t Task, at Place) {
			rec := t.Record()
			rec.Agent, rec.Host, rec.AgentUrl, rec.PlacedOn = at.Agent, at.Host, at.URL, at.Attributes
			rec.State = record.TaskState_TASK_STATE_LAUNCHING
			placed++
		})
	}
	b.StopTimer()
	require.Equal(b, b.N*services*instances, placed)
	b.ReportMetric(float64(placed)/b.Elapsed().Seconds(), "placements/s")
	b.ReportMetric(0, "ns/op")
}

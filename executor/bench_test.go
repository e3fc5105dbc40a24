package executor_test

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// BenchmarkExecutor_MemoryWhileCheckingHealth reports the resident memory of an executor that has
// fetched an artifact and makes HTTP health checks: the median and the maximum over the last quarter of the checks.
func BenchmarkExecutor_MemoryWhileCheckingHealth(b *testing.B) {
	b.Run("200 checks", func(b *testing.B) { reportMemoryAfterChecks(b, 200, 10*time.Millisecond, "") })
	b.Run("3000 checks", func(b *testing.B) { reportMemoryAfterChecks(b, 3000, 10*time.Millisecond, "") })
	b.Run("a minute", func(b *testing.B) { reportMemoryAfterChecks(b, 60, time.Second, "") })
	b.Run("gRPC readiness too", func(b *testing.B) { reportMemoryAfterChecks(b, 1000, 10*time.Millisecond, "gRPC") })
	b.Run("endpoints too", func(b *testing.B) { reportMemoryAfterChecks(b, 200, 10*time.Millisecond, "endpoints") })
}

func reportMemoryAfterChecks(b *testing.B, n int64, interval time.Duration, feature string) {
	var checks atomic.Int64
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 1 {
			checks.Add(1)
			return
		}
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
		_, _ = w.Write([]byte{0, 0, 0, 0, 2, 8, 1}) // SERVING
	}))
	server.Config.Protocols = new(http.Protocols)
	server.Config.Protocols.SetHTTP1(true)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	defer server.Close()
	for b.Loop() {
		checks.Store(0)
		d := definition("sleep 1000")
		d.Spec.Artifacts = []api.Artifact{writeArtifact(b, 1<<20)}
		d.Spec.Ports = []string{"http"}
		d.Ports["http"] = portOf(b, server.Listener.Addr().String())
		d.Spec.Health = &api.Health{HTTP: &api.HTTPCheck{Port: "http"}, Interval: api.Duration(interval)}
		if feature == "gRPC" {
			d.Spec.Ready = &api.Ready{GRPC: &api.GRPCCheck{Port: "http"}, Interval: api.Duration(interval)}
		}
		scheduler := newEndpointServer(b)
		if feature == "endpoints" {
			d.ExecKey, d.Spec.Files = "exec key", withPeers("", nil).Spec.Files
		}
		scheduler.send("")
		r := start(b, d, option{plain: true}, withSchedulers(scheduler.URL))
		r.awaitHealth(true)
		var resident []float64
		for done := range n {
			r.eventually("another check", func() bool { return checks.Load() > done })
			if feature == "endpoints" && done%20 == 0 && done < n/2 {
				scheduler.send(strings.Repeat(fmt.Sprintf("server agent-%d.example.com:31000;\n", done), 1000))
			}
			if done >= n*3/4 {
				resident = append(resident, float64(r.statusKB("VmRSS"))*1024/1e6)
			}
		}
		slices.Sort(resident)
		b.ReportMetric(resident[len(resident)/2], "MB-resident")
		b.ReportMetric(slices.Max(resident), "MB-resident-max")
		b.ReportMetric(float64(r.statusKB("RssAnon"))*1024/1e6, "MB-anonymous")
		r.close()
	}
	b.ReportMetric(0, "ns/op")
}

// BenchmarkExecutor_LaunchToMainProcess reports the time from the agent's LAUNCH to a waiting executor
// until the first instruction of the main process, with an artifact of 8 MiB in the cache.
func BenchmarkExecutor_LaunchToMainProcess(b *testing.B) {
	cache := publicTempDir(b)
	for name, artifacts := range map[string][]api.Artifact{"bare": nil, "cached-8MiB": {writeArtifact(b, 8<<20)}} {
		b.Run(name, func(b *testing.B) {
			var took []time.Duration
			for i := 0; b.Loop(); i++ {
				d := definition("/bin/date +%s%N")
				d.Spec.Artifacts = artifacts
				r := start(b, d, option{
					hold: true, plain: true, env: []string{"PERIGEE_CACHE=" + filepath.Join(cache, "c")},
				})
				r.eventually("the subscription", func() bool { return len(r.agent.subscriptions()) == 1 })
				launched := time.Now()
				r.agent.launch(d.Task, marshal(b, d))
				require.Equal(b, 0, r.exit())
				started, err := strconv.ParseInt(strings.TrimSpace(r.file("logs/stdout")), 10, 64)
				require.NoError(b, err)
				if i > 0 { // the first run fills the cache
					took = append(took, time.Unix(0, started).Sub(launched))
				}
				r.close()
			}
			reportLatency(b, took)
		})
	}
}

func reportLatency(b *testing.B, took []time.Duration) {
	if len(took) == 0 {
		return
	}
	slices.Sort(took)
	b.ReportMetric(float64(took[len(took)/2].Microseconds())/1000, "ms-p50")
	b.ReportMetric(float64(took[len(took)*99/100].Microseconds())/1000, "ms-p99")
}

// BenchmarkExecutor_NextLaunchToMainProcess reports the same for further runs in one executor, each
// launched right after the last update of the previous one. It also reports the resident memory of the
// waiting executor.
func BenchmarkExecutor_NextLaunchToMainProcess(b *testing.B) {
	for name, artifacts := range map[string][]api.Artifact{
		"bare": nil, "named-user": nil, "cached-8MiB": {writeArtifact(b, 8<<20)},
	} {
		b.Run(name, func(b *testing.B) {
			d := batch("task-0", "/bin/date +%s%N")
			d.Spec.Artifacts = artifacts
			if os.Getuid() == 0 && name == "named-user" {
				d.Spec.User = "nobody"
			} else if os.Getuid() == 0 {
				d = asStageUser(d)
			}
			r := start(b, d, option{plain: true})
			var took []time.Duration
			for i := 1; b.Loop(); i++ {
				r.awaitEnd(d.Task)
				d.Task = fmt.Sprint("task-", i)
				launched := time.Now()
				r.launchNext(d)
				r.awaitEnd(d.Task)
				started, err := strconv.ParseInt(strings.TrimSpace(r.file(d.Task+"/logs/stdout")), 10, 64)
				require.NoError(b, err)
				took = append(took, time.Unix(0, started).Sub(launched))
			}
			reportLatency(b, took)
			before := r.statusKB("VmRSS")
			r.eventually("a smaller executor", func() bool { return r.statusKB("VmRSS") < before })
			b.ReportMetric(float64(r.statusKB("VmRSS"))*1024/1e6, "MB-waiting")
		})
	}
}

// writeArtifact creates a file and returns an artifact for it.
func writeArtifact(t testing.TB, size int) api.Artifact {
	content := make([]byte, size)
	for i := range content {
		content[i] = byte(i * i >> 8)
	}
	name := filepath.Join(publicTempDir(t), "app.bin")
	require.NoError(t, os.WriteFile(name, content, 0o644))
	return api.Artifact{URI: "file://" + name, SHA256: digest(content)}
}

func digest(content []byte) string {
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:])
}

// BenchmarkExecutor_Sidecar reports what each of ten sidecars adds to the time from LAUNCH to the main process, and to
// the anonymous memory of the executor while all run.
func BenchmarkExecutor_Sidecar(b *testing.B) {
	const sidecars = 10
	var took, memory [2][]float64 // without and with sidecars
	for b.Loop() {
		for with := range 2 {
			d := definition("date +%s%N > began; exec sleep 1000")
			for i := range with * sidecars {
				d.Spec.Sidecars = append(d.Spec.Sidecars,
					api.Sidecar{Name: fmt.Sprint("proxy", i), Command: "echo up; exec sleep 1000"})
			}
			r := start(b, d, option{hold: true, plain: true})
			r.eventually("the subscription", func() bool { return len(r.agent.subscriptions()) == 1 })
			launched := time.Now()
			r.agent.launch(d.Task, marshal(b, d))
			began := 0
			r.eventually("the main process", func() bool {
				text, whole := strings.CutSuffix(r.file("began"), "\n")
				began, _ = strconv.Atoi(text)
				return whole
			})
			took[with] = append(took[with], time.Unix(0, int64(began)).Sub(launched).Seconds()*1000)
			before := r.statusKB("RssFile")
			r.eventually("memory that was only needed to start is released", func() bool {
				return r.statusKB("RssFile") < before
			})
			memory[with] = append(memory[with], float64(r.statusKB("RssAnon"))*1024/1e6)
			r.close()
		}
	}
	more := func(all [2][]float64) float64 {
		slices.Sort(all[0])
		slices.Sort(all[1])
		return (all[1][len(all[1])/2] - all[0][len(all[0])/2]) / sidecars
	}
	b.ReportMetric(more(took), "ms/sidecar")
	b.ReportMetric(more(memory), "MB/sidecar")
	b.ReportMetric(0, "ns/op")
}

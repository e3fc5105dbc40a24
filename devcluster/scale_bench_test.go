package devcluster_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/master"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/devcluster"
)

const (
	// simulatedArgument makes this test binary run a cluster of simulated agents.
	simulatedArgument = "devcluster-simulate"
	tasksPerAgent     = 100
)

// BenchmarkSimulated_Scale fills simulated agents with tasks the size of Perigee's, and then makes the calls of a new
// leader. All times are CPU time of the cluster, which has a process of its own. Use -benchtime 1x.
func BenchmarkSimulated_Scale(b *testing.B) {
	for _, agents := range []int{1000, 10000} {
		b.Run(fmt.Sprint(agents*tasksPerAgent, " tasks"), func(b *testing.B) {
			for b.Loop() {
				measureScale(b, agents)
			}
		})
	}
}

func measureScale(b *testing.B, agents int) {
	tasks := agents * tasksPerAgent
	addr, query := startSimulated(b, agents)
	report := func(unit string, divisor time.Duration, work func()) {
		before := query("cpu")
		work()
		b.ReportMetric((query("cpu")-before)/float64(divisor), unit)
	}
	perTask := time.Duration(tasks) * time.Microsecond
	f := &scaleFramework{b: b, addr: addr}
	offers := f.subscribe(agents)
	b.ReportMetric(query("cpu")/float64(time.Millisecond), "start-ms")
	report("launch-µs/task", perTask, func() {
		for batch := range slices.Chunk(offers, 5) {
			f.fill(batch)
		}
	})
	b.ReportMetric(query("heap")/float64(tasks), "heap-B/task")
	report("resubscribe-ms", time.Millisecond, func() { offers = f.subscribe(agents) })
	report("revive-ms", time.Millisecond, func() {
		decline := &scheduler.Call_Decline{}
		for i := range offers {
			decline.OfferIDs = append(decline.OfferIDs, offers[i].ID)
		}
		f.send(&scheduler.Call{Type: scheduler.Call_DECLINE, Decline: decline},
			&scheduler.Call{Type: scheduler.Call_REVIVE})
		f.offers(agents)
	})
	report("agents-ms", time.Millisecond, func() {
		f.discard(f.post("/api/v1", &master.Call{Type: master.Call_GET_AGENTS}))
	})
	report("roles-ms", time.Millisecond, func() { f.discard(http.Get("http://" + addr + "/roles")) })
	report("usage-µs/task", perTask, func() {
		for i := range offers {
			a := offers[i].URL.Address
			f.discard(http.Get(fmt.Sprintf("http://%s:%d/containers", a.GetIP(), a.Port)))
		}
	})
	report("reconcile-µs/task", perTask, func() {
		f.send(&scheduler.Call{Type: scheduler.Call_RECONCILE, Reconcile: &scheduler.Call_Reconcile{}})
		for range tasks {
			f.nextRunning()
		}
	})
}

// startSimulated starts runSimulated in a new process.
func startSimulated(b *testing.B, agents int) (addr string, query func(string) float64) {
	self, err := os.Executable()
	require.NoError(b, err)
	cmd := exec.Command(self, simulatedArgument, b.TempDir(), strconv.Itoa(agents))
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	require.NoError(b, err)
	out, err := cmd.StdoutPipe()
	require.NoError(b, err)
	require.NoError(b, cmd.Start())
	b.Cleanup(func() {
		in.Close()
		require.NoError(b, cmd.Wait())
	})
	_, err = fmt.Fscanln(out, &addr)
	require.NoError(b, err)
	return addr, func(name string) (value float64) {
		fmt.Fprintln(in, name)
		_, err := fmt.Fscanln(out, &value)
		require.NoError(b, err)
		return value
	}
}

// runSimulated prints the master's address, and runs the cluster until stdin is closed. It responds to the line "heap"
// with its live bytes, and to others with its CPU time in nanoseconds.
func runSimulated(dir, agents string) error {
	n, err := strconv.Atoi(agents)
	if err != nil {
		return err
	}
	c, err := devcluster.Open(devcluster.Options{Dir: dir, Listen: "127.0.0.1:0", Ephemeral: true,
		Agents: slices.Repeat([]devcluster.AgentOptions{{
			Resources: "cpus:64;mem:262144;disk:1000000;ports:[31000-31999]", Simulated: &devcluster.Simulation{},
		}}, n)})
	if err != nil {
		return err
	}
	fmt.Println(c.MasterAddr())
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer cancel()
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			if in.Text() == "heap" {
				var m runtime.MemStats
				runtime.GC()
				runtime.ReadMemStats(&m)
				fmt.Println(m.HeapAlloc)
				continue
			}
			var u syscall.Rusage
			syscall.Getrusage(syscall.RUSAGE_SELF, &u) // cannot fail with these arguments
			fmt.Println(u.Utime.Nano() + u.Stime.Nano())
		}
	}()
	return c.Run(ctx)
}

// scaleFramework is a synchronous framework that pipelines its calls, as Perigee does.
type scaleFramework struct {
	b            *testing.B
	addr, stream string
	id           *mesos.FrameworkID
	events       *bufio.Reader
	calls        *bufio.ReadWriter
	launched     int
}

func (f *scaleFramework) post(path string, call interface{ Marshal() ([]byte, error) }) (*http.Response, error) {
	text, err := call.Marshal()
	require.NoError(f.b, err)
	r, err := http.NewRequestWithContext(f.b.Context(), "POST", "http://"+f.addr+path, bytes.NewReader(text))
	require.NoError(f.b, err)
	r.Header.Set("Content-Type", "application/x-protobuf")
	r.Header.Set("Accept", "application/x-protobuf")
	return http.DefaultClient.Do(r)
}

// discard reads a response, which must be successful.
func (f *scaleFramework) discard(resp *http.Response, err error) {
	if err == nil {
		defer resp.Body.Close()
		_, err = io.Copy(io.Discard, resp.Body)
	}
	if err != nil || resp.StatusCode >= 300 {
		f.b.Fatal(resp, err)
	}
}

func (f *scaleFramework) subscribe(agents int) []mesos.Offer {
	resp, err := f.post("/api/v1/scheduler", &scheduler.Call{Type: scheduler.Call_SUBSCRIBE, FrameworkID: f.id,
		Subscribe: &scheduler.Call_Subscribe{FrameworkInfo: &mesos.FrameworkInfo{
			ID: f.id, User: "root", Name: "bench", Checkpoint: new(true), FailoverTimeout: new(3600.0)}}})
	require.NoError(f.b, err)
	f.stream, f.events = resp.Header.Get("Mesos-Stream-Id"), bufio.NewReaderSize(resp.Body, 1<<20)
	f.id = f.next(scheduler.Event_SUBSCRIBED).Subscribed.FrameworkID
	conn, err := net.Dial("tcp", f.addr)
	require.NoError(f.b, err)
	f.b.Cleanup(func() { conn.Close() })
	f.calls = bufio.NewReadWriter(bufio.NewReader(conn), bufio.NewWriterSize(conn, 64<<10))
	return f.offers(agents)
}

func (f *scaleFramework) offers(n int) (offers []mesos.Offer) {
	for len(offers) < n {
		offers = append(offers, f.next(scheduler.Event_OFFERS).Offers.Offers...)
	}
	return offers
}

// next skips events of other types.
func (f *scaleFramework) next(typ scheduler.Event_Type) *scheduler.Event {
	for {
		if e := readEvent(f.b, f.events); e.Type == typ {
			return e
		}
	}
}

func (f *scaleFramework) nextRunning() *mesos.TaskStatus {
	s := &f.next(scheduler.Event_UPDATE).Update.Status
	if s.GetState() != mesos.TASK_RUNNING {
		f.b.Fatal(s)
	}
	return s
}

func (f *scaleFramework) send(calls ...*scheduler.Call) {
	for _, c := range calls {
		c.FrameworkID = f.id
		text, err := c.Marshal()
		if err != nil {
			f.b.Fatal(err)
		}
		fmt.Fprintf(f.calls, "POST /api/v1/scheduler HTTP/1.1\r\nHost: %s\r\nContent-Type: application/x-protobuf\r\n"+
			"Mesos-Stream-Id: %s\r\nContent-Length: %d\r\n\r\n%s", f.addr, f.stream, len(text), text)
	}
	require.NoError(f.b, f.calls.Flush())
	for range calls {
		f.discard(http.ReadResponse(f.calls.Reader, nil))
	}
}

// fill launches tasksPerAgent tasks on each offer, and acknowledges that they run.
func (f *scaleFramework) fill(offers []mesos.Offer) {
	command := &mesos.CommandInfo{Value: new(strings.Repeat("x", 450)),
		URIs: []mesos.CommandInfo_URI{{Value: strings.Repeat("u", 120), Cache: new(true)}}}
	definition := make([]byte, 600)
	var accepts, acks []*scheduler.Call
	for i := range offers {
		launch := &mesos.Offer_Operation_Launch{}
		for range tasksPerAgent {
			f.launched++
			t := benchTask(fmt.Sprint("b1x7-", f.launched), offers[i].AgentID)
			t.Name, t.Data = fmt.Sprint("team/prod/service/", f.launched), definition
			t.Executor.Name, t.Executor.Source, t.Executor.Command = &t.Name, &t.Name, command
			launch.TaskInfos = append(launch.TaskInfos, t)
		}
		accepts = append(accepts, &scheduler.Call{Type: scheduler.Call_ACCEPT, Accept: &scheduler.Call_Accept{
			OfferIDs: []mesos.OfferID{offers[i].ID}, Filters: &mesos.Filters{RefuseSeconds: new(0.0)},
			Operations: []mesos.Offer_Operation{{Type: mesos.Offer_Operation_LAUNCH, Launch: launch}}}})
	}
	f.send(accepts...)
	for range len(offers) * tasksPerAgent {
		s := f.nextRunning()
		acks = append(acks, &scheduler.Call{Type: scheduler.Call_ACKNOWLEDGE,
			Acknowledge: &scheduler.Call_Acknowledge{AgentID: *s.AgentID, TaskID: s.TaskID, UUID: s.UUID}})
	}
	f.send(acks...)
}

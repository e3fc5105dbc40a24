package volumes

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/mesos/mesos-go/api/v1/lib"
	mesosscheduler "github.com/mesos/mesos-go/api/v1/lib/scheduler"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/fault/exchange"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

const postgresService = `job: JOB
kind: service
image: %s
args: [postgres, -c, 'listen_addresses=*', -k, '', -p, $(PORT_SQL), -c, shared_buffers=%s]
ports: [sql]
health: {tcp: {port: sql}, interval: 500ms, failures: 50}
ready: {after: 0s}
resources: {cpus: %v, memory: 256MiB}
volumes: [{name: data, path: /var/lib/postgresql/data, size: %s}]
`

func TestVolumes_PostgresKeepsEveryRow(t *testing.T) {
	e2e.RequireRealMesos(t)
	t.Parallel()
	t.Run("Mesos", func(t *testing.T) { postgresKeepsEveryRow(t, mesostest.AgentOptions{Images: true}) })
	t.Run("Docker", func(t *testing.T) { postgresKeepsEveryRow(t, mesostest.AgentOptions{Docker: dockertest.New(t)}) })
}

func postgresKeepsEveryRow(t *testing.T, options mesostest.AgentOptions) {
	t.Parallel()
	c := startWithStandbyMasters(t, options, options)
	proxy := startAcceptProxy(t, c.Master)
	w := beginVolumes(t, c, "--mesos-master", proxy.address)
	job, image := w.JobName("db"), program.PostgresImage(t)
	image.OCI = false
	name, _ := registrytest.Start(t).Push("postgres:1", image)
	file := func(buffers string, cpus float64, size string) string {
		return w.JobFile("db", fmt.Sprintf(postgresService, name, buffers, cpus, size))
	}

	proxy.crashDuring(w, []string{"deploy", "--detach", file("16MB", 0.5, "128MiB")},
		crash{mesos.Offer_Operation_RESERVE, false}, crash{mesos.Offer_Operation_RESERVE, true},
		crash{mesos.Offer_Operation_CREATE, false}, crash{mesos.Offer_Operation_CREATE, true},
		crash{mesos.Offer_Operation_LAUNCH, false}, crash{mesos.Offer_Operation_LAUNCH, true})
	w.scheduler.Args = append(w.scheduler.Args, "--mesos-master", c.Real.Detector())
	require.NoError(t, w.scheduler.Restart(w.Ctx))
	volume, writer := w.onlyVolume(), startRowWriter(w.World, job)
	check := func(after string, size api.Bytes, cpus float64) {
		t.Helper()
		w.awaitReserved(1, size, cpus+0.01)
		t.Logf("%d rows after %s", writer.requireAllRows(), after)
		require.Equal(t, volume.ID, w.onlyVolume().ID)
		require.Equal(t, volume.Host, w.resolve("db", 0))
	}
	check("its creation", 128*api.MiB, 0.5)
	w.Must("deploy", file("16MB", 1, "256MiB"))
	check("a deploy with more CPU and a larger volume", 256*api.MiB, 1)
	w.Must("deploy", file("16MB", 0.25, "256MiB"))
	check("a deploy with less CPU", 256*api.MiB, 0.25)
	require.NotZero(t, w.CLI("deploy", file("invalid", 2, "256MiB")).Code)
	w.Must("rollback", "--yes", job) // the failed version has started on the volume, so a person decides
	check("a failed deploy and its rollback", 256*api.MiB, 0.25)
	w.Must("rollback", "--yes", job, "--to", "1")
	check("a rollback to the first deploy", 256*api.MiB, 0.5)

	agent := c.Real.Agent(volume.Host)
	killLeadingMaster(c, t)
	check("a master failover", 256*api.MiB, 0.5)
	require.NoError(t, agent.Reboot())
	check("a reboot", 256*api.MiB, 0.5)
	require.NoError(t, agent.Replace())
	w.Await(job, "it runs on the new agent", func() bool {
		return slices.ContainsFunc(w.AllTasks(job), func(t api.Task) bool { return t.Ready && t.Agent != volume.Agent })
	})
	check("a new agent ID", 256*api.MiB, 0.5)

	w.removeWithVolumes(job)
	w.Await(job, "the data is erased", func() bool { return syscall.Access(w.dirOf(volume), 0) == syscall.ENOENT })
}

func startWithStandbyMasters(t *testing.T, agents ...mesostest.AgentOptions) *e2e.Cluster {
	zookeeper, err := zktest.Start(t.TempDir(), zktest.Options{})
	testenv.Require(t, err)
	t.Cleanup(zookeeper.Close)
	return e2e.StartCluster(t, "standbys",
		mesostest.Options{Agents: agents, Masters: 3, ZooKeeper: "zk://" + zookeeper.Address + "/mesos"})
}

// killLeadingMaster returns when another master leads.
func killLeadingMaster(c *e2e.Cluster, t *testing.T) {
	pid := c.Real.MasterPID()
	require.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
	require.Eventually(t, func() bool { return c.Real.StartMaster() == nil && c.Real.MasterPID() != pid },
		e2e.Timeout, 100*time.Millisecond)
	c.Master = c.Real.Master()
}

// rowWriter inserts rows into a service's database until the test ends.
type rowWriter struct {
	*e2e.World
	service      string
	acknowledged atomic.Int64 // the rows from 1 to this
}

func startRowWriter(w *e2e.World, job string) *rowWriter {
	r := &rowWriter{World: w, service: job}
	var wg sync.WaitGroup
	w.Cleanup(wg.Wait)
	wg.Go(func() {
		for ctx := w.Context(); ctx.Err() == nil; retry.Sleep(ctx, 100*time.Millisecond) {
			r.writeUntilError(ctx)
		}
	})
	return r
}

func (r *rowWriter) connect(ctx context.Context) (*pgx.Conn, error) {
	found, err := r.Endpoints(ctx, r.service)
	if err != nil || len(found.Endpoints) != 1 {
		return nil, fmt.Errorf("expected one endpoint, got %v, %v", found, err)
	}
	e := found.Endpoints[0]
	return pgx.Connect(ctx, fmt.Sprintf("postgres://postgres@%s:%d", e.Host, e.Ports["sql"]))
}

func (r *rowWriter) writeUntilError(ctx context.Context) {
	db, err := r.connect(ctx)
	if err != nil {
		return
	}
	defer db.Close(ctx)
	_, err = db.Exec(ctx, "CREATE TABLE IF NOT EXISTS numbers (n bigint)")
	for tick := time.Tick(5 * time.Millisecond); err == nil; <-tick {
		if _, err = db.Exec(ctx, "INSERT INTO numbers VALUES ($1)", r.acknowledged.Load()+1); err == nil {
			r.acknowledged.Add(1)
		}
	}
}

// requireAllRows waits for new rows, checks that no acknowledged one is missing, and returns their number.
func (r *rowWriter) requireAllRows() (found int64) {
	r.Helper()
	want := r.acknowledged.Load() + 10
	r.Await(r.service, "it accepts rows", func() bool { return r.acknowledged.Load() >= want })
	db, err := r.connect(r.Ctx)
	require.NoError(r, err)
	defer db.Close(r.Ctx)
	require.NoError(r, db.QueryRow(r.Ctx, "SELECT count(DISTINCT n) FROM numbers WHERE n <= $1", want).Scan(&found))
	require.Equal(r, want, found)
	return found
}

// acceptProxy stands between a scheduler and the master, and can hold back ACCEPT calls.
type acceptProxy struct {
	address string
	master  http.Handler
	holds   atomic.Bool
	held    chan heldAccept
}

type heldAccept struct {
	call    *mesosscheduler.Call
	request *http.Request
}

func startAcceptProxy(t *testing.T, master string) *acceptProxy {
	p := &acceptProxy{master: exchange.Recorder(master, func(devcluster.Exchange) {}), held: make(chan heldAccept)}
	server := httptest.NewServer(p)
	t.Cleanup(func() { _ = server.Config.Close() }) // without waiting for the subscription to end
	p.address = server.Listener.Addr().String()
	return p
}

func (p *acceptProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // the master rejects a truncated one
	call := new(mesosscheduler.Call)
	if !p.holds.Load() || call.Unmarshal(body) != nil || len(call.GetAccept().GetOperations()) == 0 {
		r.Body = io.NopCloser(bytes.NewReader(body))
		p.master.ServeHTTP(w, r)
		return
	}
	select {
	case p.held <- heldAccept{call, r.Clone(r.Context())}:
		<-r.Context().Done()
	case <-r.Context().Done():
	}
}

// crash is a kill -9 of the scheduler while it sends an operation. The rest of that ACCEPT is dropped.
type crash struct {
	operation mesos.Offer_Operation_Type
	arrives   bool
}

// crashDuring runs a command, and then kills and restarts the scheduler at each of its next ACCEPT calls.
func (p *acceptProxy) crashDuring(w *volumeWorld, command []string, crashes ...crash) {
	p.holds.Store(true)
	w.Must(command...)
	for i, c := range crashes {
		var h heldAccept
		select {
		case h = <-p.held:
		case <-time.After(e2e.Timeout):
			w.Fatalf("the scheduler sends no %s:\n%s", c.operation, w.CLIQuietly("volume", "list"))
		}
		require.Equal(w, c.operation, h.call.Accept.Operations[0].Type, "crash %d", i)
		if c.arrives {
			p.forwardFirst(w.T, h)
		}
		require.NoError(w, w.scheduler.End(w.Ctx, syscall.SIGKILL))
		p.holds.Store(i+1 < len(crashes))
		require.NoError(w, w.scheduler.Start(w.Ctx, strings.TrimPrefix(w.URL, "http://")))
	}
}

// forwardFirst sends the first operation of a call to the master.
func (p *acceptProxy) forwardFirst(t *testing.T, h heldAccept) {
	h.call.Accept.Operations = h.call.Accept.Operations[:1]
	body, err := h.call.Marshal()
	require.NoError(t, err)
	h.request.Body, h.request.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	response := httptest.NewRecorder()
	p.master.ServeHTTP(response, h.request)
	require.Equal(t, http.StatusAccepted, response.Code)
}

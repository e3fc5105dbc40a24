package execserver_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/pem"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/execserver"
	"github.com/perigee-sched/perigee/executor/leader"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/execstream"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/taskexec"
)

const key = "the task's key"

// world connects a server to the scheduler's side, over TLS. A shell stands in for the wrapper, which needs a
// container; the end-to-end tests have the real one. Tests cannot be parallel, because each reaps all children.
type world struct {
	*testing.T
	server    *execserver.Server
	task      execserver.Task
	stop      func()
	executors *taskexec.Executors
	requests  atomic.Int32
}

func begin(t *testing.T) *world {
	children := process.NewChildren()
	ctx, cancel := context.WithCancel(context.Background())
	var reaper sync.WaitGroup
	reaper.Go(func() { _ = children.Run(ctx) })
	w := &world{T: t, server: execserver.New(children)}
	scheduler := httptest.NewTLSServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		w.requests.Add(1)
		w.executors.Accept(r.Header.Get(execstream.HeaderProof),
			func() (*websocket.Conn, error) { return websocket.Accept(rw, r, nil) })
	}))
	w.executors = &taskexec.Executors{URL: scheduler.URL}
	w.executors.Invite = func(_ context.Context, i execstream.Invitation) error {
		w.server.HandleMessage(i.Sign(key))
		w.server.HandleMessage(i.Sign(key)) // a duplicate
		return nil
	}
	w.task = execserver.Task{
		Key: key, Trust: trustOf(scheduler),
		Wrapper: process.Command{
			Args: []string{"/bin/sh", "-c", `printf "$0" >&2; eval "$1"`, api.EnteredTask},
			Dir:  t.TempDir(), Env: os.Environ(), User: process.CurrentUser(),
		},
		Find: func(string) (execserver.Sibling, error) { return execserver.Sibling{}, nil },
	}
	w.stop = w.server.Open(w.task)
	t.Cleanup(func() { w.server.Close(); scheduler.Close(); cancel(); reaper.Wait() })
	return w
}

func (w *world) try(script string, terminal bool) (*taskexec.Process, error) {
	ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
	w.Cleanup(cancel)
	return w.executors.Start(ctx, &record.Task{Id: "t", Sandbox: "/s"}, key,
		taskexec.Command{Args: []string{script}, Terminal: terminal})
}

func (w *world) start(script string) *taskexec.Process {
	w.Helper()
	p, err := w.try(script, false)
	require.NoError(w, err)
	return p
}

type result struct {
	status         int
	stdout, stderr string
}

func (w *world) finish(p *taskexec.Process) result {
	w.Helper()
	defer p.Close()
	streams := map[bool][]byte{}
	for o, err := p.Next(); err != io.EOF; o, err = p.Next() {
		require.NoError(w, err)
		streams[o.Stderr] = append(streams[o.Stderr], o.Data...)
	}
	status, err := p.Wait(w.Context())
	require.NoError(w, err)
	return result{status, string(streams[false]), string(streams[true])}
}

func (w *world) readPID(p *taskexec.Process) int {
	w.Helper()
	o, err := p.Next()
	require.NoError(w, err)
	pid, err := strconv.Atoi(strings.TrimSpace(string(o.Data)))
	require.NoError(w, err)
	return pid
}

func (w *world) awaitDead(pid int) {
	w.Helper()
	require.Eventually(w, func() bool { return syscall.Kill(pid, 0) == syscall.ESRCH }, 30*time.Second,
		time.Millisecond, "the process is killed")
}

const inOwnSession = `setsid sh -c 'echo $$; exec sleep 100' & `

func TestOutputAndStatus(t *testing.T) {
	w := begin(t)
	require.Equal(t, result{7, "one\n", "two\n"}, w.finish(w.start("echo one; echo two >&2; exit 7")))
	require.Equal(t, result{status: 137}, w.finish(w.start("kill -9 $$")))
	require.EqualValues(t, 2, w.requests.Load(), "duplicate invitations are ignored")
}

func TestLargeInputAndOutput(t *testing.T) {
	w := begin(t)
	sent := make([]byte, 5<<20)
	_, _ = rand.Read(sent)
	p := w.start("cat")
	go func() { _, _ = p.Write(sent); _ = p.CloseStdin() }()
	require.True(t, bytes.Equal(sent, []byte(w.finish(p).stdout)))
}

func TestUnreadInputLosesNoOutput(t *testing.T) {
	w := begin(t)
	p := w.start("head -c 20000000 /dev/zero")
	go func() { _, _ = io.Copy(p, rand.Reader) }()
	require.Equal(t, 20_000_000, len(w.finish(p).stdout))
}

func TestTerminal(t *testing.T) {
	w := begin(t)
	p, err := w.try("read line; stty size </dev/tty >&2", true)
	require.NoError(t, err)
	require.NoError(t, p.Resize(api.TerminalSize{Rows: 33, Columns: 101}))
	require.NoError(t, p.CloseStdin(), "which a terminal ignores")
	_, err = p.Write([]byte("go\r"))
	require.NoError(t, err)
	require.Equal(t, result{stdout: "go\r\n33 101\r\n"}, w.finish(p))
}

func TestHangupKillsACommandWithBlockedStreams(t *testing.T) {
	w := begin(t)
	other, p := w.start("cat"), w.start(inOwnSession+"read line; yes")
	pid := w.readPID(p)
	_, err := p.Write(bytes.Repeat([]byte("\n"), execstream.Window*execstream.MaxChunk))
	require.NoError(t, err)
	p.Close()
	w.awaitDead(pid)
	require.NoError(t, other.CloseStdin())
	require.Zero(t, w.finish(other), "other commands continue")
}

func TestSessionEndsWhileAnotherProcessHoldsItsOutput(t *testing.T) {
	w := begin(t)
	p := w.start(inOwnSession + "cat; echo end")
	pid := w.readPID(p)
	defer syscall.Kill(pid, syscall.SIGKILL)
	require.NoError(t, p.CloseStdin())
	require.Equal(t, result{stdout: "end\n"}, w.finish(p))
}

func TestCommandsEndWithTheTask(t *testing.T) {
	w := begin(t)
	p := w.start(inOwnSession + "wait")
	pid := w.readPID(p)
	w.stop()
	_, err := p.Next()
	require.ErrorContains(t, err, "task t has ended")
	w.awaitDead(pid)
	_, err = w.try("true", false)
	require.ErrorContains(t, err, "task t has ended")
}

func TestCommandsEndWithTheirSidecar(t *testing.T) {
	w, done := begin(t), make(chan struct{})
	w.task.Find = func(string) (execserver.Sibling, error) { return execserver.Sibling{Done: done}, nil }
	w.server.Open(w.task)
	p := w.start("cat")
	close(done)
	require.Equal(t, result{status: 137}, w.finish(p))
}

func TestLimitOfCommands(t *testing.T) {
	w := begin(t)
	var last *taskexec.Process
	for range execserver.MaxCommands {
		last = w.start("cat")
	}
	_, err := w.try("true", false)
	require.ErrorContains(t, err, "16 commands are already running")
	require.NoError(t, last.CloseStdin())
	w.finish(last)
	require.Zero(t, w.finish(w.start("true")))
}

func TestRefusalReachesTheScheduler(t *testing.T) {
	w := begin(t)
	w.task.Err = errors.New("mount failed")
	w.server.Open(w.task)
	_, err := w.try("true", false)
	require.EqualError(t, err, "task t cannot start the command: mount failed")
}

func TestOutputBeforeTheStartIsLimited(t *testing.T) {
	w := begin(t)
	w.task.Wrapper.Args = []string{"/bin/sh", "-c", "yes"}
	w.server.Open(w.task)
	_, err := w.try("true", false)
	require.ErrorContains(t, err, "more than 64 MiB of output before the command started")
}

func TestInvitationsNeedTheCurrentTasksKey(t *testing.T) {
	w := begin(t)
	i := execstream.Invitation{Task: "t", Scheduler: w.executors.URL + "/one", Ticket: "ticket"}
	w.server.HandleMessage([]byte("hello"))
	w.server.HandleMessage(i.Sign("another key"))
	w.server.HandleMessage(bytes.Replace(i.Sign(key), []byte("/one"), []byte("/two"), 1))
	for _, w.task.Key = range []string{"the next run's key", ""} {
		w.server.Open(w.task)
		w.server.HandleMessage(i.Sign(key))
		w.server.HandleMessage(i.Sign(""))
	}
	w.server.Close()
	require.Zero(t, w.requests.Load())
}

func trustOf(s *httptest.Server) *leader.Trust {
	trust := new(leader.Trust)
	trust.Set(api.Trust{CA: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))})
	return trust
}

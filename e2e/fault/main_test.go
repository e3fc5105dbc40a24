package fault

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// timeout bounds operations that are normally quick, so that only a hang reaches it. The tier All also runs on real
// Mesos.
var timeout = testtier.Size(time.Minute, 3*time.Minute)

// built has the files built once for all tests.
var built struct {
	dir      string // accessible to all users, since tasks run as other users
	perigee  string
	remote   string // see package remote
	executor string // URL of perigee-executor that does not depend on schedulers
}

// shared is the ZooKeeper server of the tests that leave ZooKeeper running.
var shared zktest.Shared

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	http.DefaultClient.Timeout = timeout
	dir, err := os.MkdirTemp("", "perigee-fault-")
	if err == nil {
		err = os.Chmod(dir, 0o755)
	}
	if err == nil {
		built.dir = dir
		err = build()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "fault: cannot build what is tested:", err)
		return 1
	}
	stop, err := serveExecutor()
	if err != nil {
		fmt.Fprintln(os.Stderr, "fault:", err)
		return 1
	}
	defer stop()
	code := m.Run()
	shared.Close()
	if code == 0 {
		os.RemoveAll(dir)
	} else {
		fmt.Fprintln(os.Stderr, "fault: logs are in", dir)
	}
	return code
}

func build() error {
	root, err := filepath.Abs("../..")
	if err != nil {
		return err
	}
	built.perigee, err = program.Perigee(root, built.dir)
	if err != nil {
		return err
	}
	built.remote = filepath.Join(built.dir, "remote")
	return program.Build(root, map[string]string{built.remote: "./e2e/fault/remote"})
}

// serveExecutor serves the executor at a URL that does not depend on any scheduler, as in production.
func serveExecutor() (stop func(), err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	built.executor = "http://" + l.Addr().String() + "/perigee-executor"
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.ServeFile(w, r, built.perigee+"-executor")
	})}
	served := make(chan struct{})
	go func() {
		defer close(served)
		_ = server.Serve(l)
	}()
	return func() {
		_ = server.Close()
		<-served
	}, nil
}

// sharedZooKeeper returns the shared server, or skips the test if ZooKeeper is not installed.
func sharedZooKeeper(t *testing.T) []*zktest.Server {
	t.Helper()
	return []*zktest.Server{shared.Server(t)}
}

// startEnsemble starts three servers that the test may kill, or skips it if ZooKeeper is not installed.
func startEnsemble(t *testing.T) []*zktest.Server {
	t.Helper()
	servers, err := zktest.StartEnsemble(filepath.Join(built.dir, program.UniqueName("ensemble")), 3,
		zktest.Options{Tick: time.Second})
	testenv.Require(t, err)
	for _, s := range servers {
		t.Cleanup(s.Close)
	}
	return servers
}

// slowWaitThreshold is the minimum duration of waits that are logged.
const slowWaitThreshold = time.Second

// eventually waits until a condition is true. If that takes long, it logs the last error.
func eventually(t *testing.T, desc string, cond func() error) {
	t.Helper()
	begun, kept := time.Now(), error(nil)
	err := pollUntil(timeout, func() error {
		err := cond()
		if err != nil {
			kept = err
		}
		return err
	})
	require.NoError(t, err, desc)
	if took := time.Since(begun); took > slowWaitThreshold {
		t.Logf("%v until %s: %v", took.Round(time.Millisecond), desc, kept)
	}
}

// pollUntil polls less often as the wait grows, and spends at most a fifth of the time in cond unless it is slow.
func pollUntil(limit time.Duration, cond func() error) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	for begun := time.Now(); ; {
		polled := time.Now()
		err := cond()
		if err == nil {
			return nil
		}
		if v := (violation{}); errors.As(err, &v) {
			return err
		}
		select {
		case <-time.After(min(max(20*time.Millisecond, time.Since(begun)/10, 4*time.Since(polled)), time.Second)):
		case <-ctx.Done():
			return fmt.Errorf("not within %v: %w", limit, err)
		}
	}
}

// endAll ends processes in reverse order.
func endAll(t *testing.T, processes ...*program.Process) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var errs []error
	for i := len(processes) - 1; i >= 0; i-- {
		if p := processes[i]; p != nil {
			_ = p.Cmd.Process.Signal(syscall.SIGCONT)
			errs = append(errs, p.End(ctx, syscall.SIGKILL))
		}
	}
	require.NoError(t, errors.Join(errs...))
}

// Package s3test runs S3-compatible servers for tests.
//
// The server is MinIO from conda-forge, which scripts/deps installs.
package s3test

import (
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

const (
	bucket = "ci-outputs"
	// Path is the bucket and prefix that the policy in docs/users/outputs.md allows.
	Path = bucket + "/perigee"

	rootUser, password = "perigee", "correct-horse-battery"
)

// Server is a running server.
type Server struct {
	URL         string
	Credentials string // file with the keys of a user who has exactly the policy in docs/users/outputs.md
	Dir         string // has the buckets

	home, mc, policy string
	process          *exec.Cmd
	ended            chan struct{}
}

// Start starts a server that ends with the test, with more variables. It skips the test if there is no MinIO.
func Start(t testing.TB, env ...string) *Server {
	t.Helper()
	s, err := Run(t.TempDir(), env...)
	testenv.Require(t, err)
	t.Cleanup(s.Close)
	return s
}

// Run starts a server with its files in a directory. Close ends it.
func Run(dir string, env ...string) (*Server, error) {
	minio, err := testenv.LookPath("minio")
	if err != nil {
		return nil, err
	}
	s := &Server{home: dir, Dir: filepath.Join(dir, "data")}
	// An mc in PATH may be Midnight Commander, so take the one beside the server.
	s.mc, err = testenv.LookPath(filepath.Join(filepath.Dir(minio), "mc"))
	if err != nil {
		return nil, err
	}
	s.policy, err = documentedPolicy()
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Join(s.Dir, bucket), 0o755); err != nil {
		return nil, err
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	port, err := testport.Claim(1)
	if err != nil {
		return nil, err
	}
	s.URL = "http://" + port.Address()
	s.process = exec.Command(minio, "server", "--address", port.Address(), s.Dir)
	s.process.Env = []string{"HOME=" + dir, "MINIO_UPDATE=off", "MINIO_BROWSER=off",
		"MINIO_ROOT_USER=" + rootUser, "MINIO_ROOT_PASSWORD=" + password}
	s.process.Env = append(s.process.Env, env...)
	s.process.Stdout, s.process.Stderr = log, log
	s.process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	s.ended = make(chan struct{})
	started := make(chan error)
	go func() { // a process with Pdeathsig dies with the thread that started it, so hold that thread
		defer close(s.ended)
		defer port.Release()
		runtime.LockOSThread()
		err := s.process.Start()
		started <- err
		if err == nil {
			_ = s.process.Wait() // killed by Close
		}
	}()
	if err := <-started; err != nil {
		return nil, err
	}
	if err = s.await(); err == nil {
		s.Credentials, err = s.addUser(s.policy)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// await waits until the server is ready.
func (s *Server) await() error {
	for timeout := time.After(time.Minute); ; {
		resp, err := http.Get(s.URL + "/minio/health/cluster")
		if err == nil {
			resp.Body.Close()
			if resp.StatusCode == http.StatusOK {
				return nil
			}
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-s.ended:
			return errors.New("MinIO exited")
		case <-timeout:
			return errors.New("MinIO did not become ready")
		}
	}
}

// Close ends the server.
func (s *Server) Close() {
	_ = s.process.Process.Kill() // fails if it has ended
	<-s.ended
}

// Flags returns the flags of a scheduler that uses the server.
func (s *Server) Flags() []string {
	return []string{"--outputs-url", "s3://" + Path, "--outputs-endpoint", s.URL,
		"--outputs-credentials", s.Credentials}
}

// Package s3test runs S3-compatible servers for tests.
//
// The server is MinIO from conda-forge, which scripts/deps installs.
package s3test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testport"
	"github.com/perigee-sched/perigee/internal/testtier"
)

// Key and Secret are the credentials of all servers, and Bucket is their only bucket.
const Key, Secret, Bucket = "perigee", "correct-horse-battery", "outputs"

// Server is a running server.
type Server struct {
	URL         string
	Credentials string // file with Key and Secret, like ~/.aws/credentials
	Dir         string // has the buckets

	process *exec.Cmd
	ended   chan struct{}
}

// Start starts a server that ends with the test. It skips the test if there is no MinIO.
func Start(t testing.TB) *Server {
	t.Helper()
	testtier.Require(t, testtier.Test)
	s, err := Run(t.TempDir())
	if errors.Is(err, errMissing) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

var errMissing = errors.New("MinIO is not installed: scripts/deps test installs it from conda-forge, if there is micromamba")

// Run starts a server with its files in a directory. Close ends it.
func Run(dir string) (*Server, error) {
	minio, err := program.Find("minio")
	if err != nil {
		return nil, errMissing
	}
	s := &Server{Credentials: filepath.Join(dir, "credentials"), Dir: filepath.Join(dir, "data")}
	if err := os.MkdirAll(filepath.Join(s.Dir, Bucket), 0o755); err != nil {
		return nil, err
	}
	if err := os.WriteFile(s.Credentials, fmt.Appendf(nil, "[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n", Key, Secret), 0o600); err != nil {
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
	s.process.Env = []string{"HOME=" + dir, "MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_ROOT_USER=" + Key, "MINIO_ROOT_PASSWORD=" + Secret}
	s.process.Stdout, s.process.Stderr = log, log
	s.process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	s.ended = make(chan struct{})
	started := make(chan error)
	go func() { // a process with Pdeathsig dies with the thread that started it, so that one stays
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
	return s, s.await()
}

// await waits until the server answers.
func (s *Server) await() error {
	for late := time.After(time.Minute); ; {
		answer, err := http.Get(s.URL + "/" + Bucket + "/")
		if err == nil {
			answer.Body.Close()
			if answer.StatusCode != http.StatusServiceUnavailable { // it refuses strangers once it knows its buckets
				return nil
			}
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-s.ended:
			return errors.New("MinIO ended by itself")
		case <-late:
			s.Close()
			return errors.New("MinIO does not answer")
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
	return []string{"--outputs-url", "s3://" + Bucket, "--outputs-endpoint", s.URL, "--outputs-credentials", s.Credentials}
}

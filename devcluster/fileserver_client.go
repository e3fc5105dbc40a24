package devcluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/devcluster/docker"
)

// fileServerImage has no files, so it needs no registry. It stays in the engine, since other clusters may use it.
const fileServerImage = "perigee-devcluster-empty"

// fileServer starts the file server's container, again after a restart of the engine, and connects to it.
type fileServer struct {
	engine    *docker.Client
	dir       string
	socketDir *os.File // shortens the socket's path, which is limited to 107 bytes
	transport *http.Transport

	mu    sync.Mutex
	cmd   *exec.Cmd // nil while it is stopped
	input io.Closer
}

// openFileServer starts the file server if the cluster needs one.
func (c *Cluster) openFileServer() (err error) {
	i := slices.IndexFunc(c.opts.Agents, func(a AgentOptions) bool { return a.Docker != nil })
	if i < 0 || os.Geteuid() == 0 {
		return nil
	}
	s := &fileServer{engine: c.opts.Agents[i].Docker, dir: filepath.Join(c.opts.Dir, "agents")}
	s.transport = &http.Transport{DialContext: s.dial, DisableKeepAlives: true}
	if err := os.MkdirAll(filepath.Join(s.dir, fileServerDir), 0o700); err != nil {
		return err
	}
	s.socketDir, err = os.Open(filepath.Join(s.dir, fileServerDir))
	if err != nil {
		return err
	}
	c.fileServer = s
	return s.start()
}

func (s *fileServer) command(program string) *exec.Cmd {
	field := func(text string) string { return `"` + strings.ReplaceAll(text, `"`, `""`) + `"` } // CSV
	return s.engine.Command(context.Background(), "run", "--rm", "--interactive", "--net=none", "--read-only",
		"--cap-drop=ALL", "--cap-add=DAC_OVERRIDE", "--cap-add=CHOWN", "--cap-add=FOWNER", "--stop-signal=KILL",
		"--mount=type=bind,readonly,target=/.program,"+field("source="+program),
		"--mount=type=bind,"+field("source="+s.dir)+","+field("target="+s.dir), "--workdir="+s.dir,
		fileServerImage, "/.program", fileServerArgument)
}

func (s *fileServer) start() error {
	ctx, cancel := context.WithTimeout(context.Background(), dockerTimeout)
	defer cancel()
	program, err := os.Executable()
	if err := errors.Join(err, s.engine.CreateEmptyImage(ctx, fileServerImage)); err != nil {
		return err
	}
	var stderr bytes.Buffer
	cmd := s.command(program)
	cmd.Stderr = &stderr
	input, inErr := cmd.StdinPipe()
	output, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		return err
	}
	s.cmd, s.input = cmd, input
	defer context.AfterFunc(ctx, func() { _ = cmd.Process.Kill() })()
	if _, err := output.Read(make([]byte, 64)); err != nil {
		s.stop()
		return fmt.Errorf("run %s in a Docker container with %s (the engine must see both, and the program must be "+
			"built with CGO_ENABLED=0): %s: %s", program, s.dir, cmd.ProcessState, bytes.TrimSpace(stderr.Bytes()))
	}
	return nil
}

func (s *fileServer) stop() {
	cmd := s.cmd
	if cmd == nil {
		return
	}
	s.cmd = nil
	s.input.Close()
	defer time.AfterFunc(destroyTimeout, func() { _ = cmd.Process.Kill() }).Stop()
	_ = cmd.Wait() // the engine removes the container, however it ends
}

func (s *fileServer) dial(context.Context, string, string) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.socketDir == nil {
		return nil, net.ErrClosed
	}
	socket := fmt.Sprintf("/proc/self/fd/%d/%s", s.socketDir.Fd(), fileServerSocket)
	if conn, err := net.Dial("unix", socket); err == nil {
		return conn, nil
	}
	s.stop()
	if err := s.start(); err != nil {
		return nil, err
	}
	return net.Dial("unix", socket)
}

// reclaim gives the files in dir back to the cluster's user. No container may use them any more.
func (s *fileServer) reclaim(dir string, skipVolumes bool) error {
	resp, err := (&http.Client{Transport: s.transport}).PostForm("http://file-server/reclaim",
		url.Values{"dir": {dir}, "skip-volumes": {strconv.FormatBool(skipVolumes)}})
	if err == nil {
		defer resp.Body.Close()
		if resp.StatusCode == http.StatusOK {
			return nil
		}
		text, _ := io.ReadAll(resp.Body)
		err = errors.New(strings.TrimSpace(string(text)))
	}
	return fmt.Errorf("take back the files of containers in %s: %w", dir, err)
}

func (s *fileServer) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stop()
	s.socketDir.Close()
	s.socketDir = nil
}

// serveFiles serves /files/. While the file server is unavailable, the agent serves the files that it may read itself.
func (a *agentProcess) serveFiles(w http.ResponseWriter, r *http.Request) {
	if a.c.fileServer == nil {
		a.files.Handler().ServeHTTP(w, r)
		return
	}
	proxy := httputil.ReverseProxy{
		Transport: a.c.fileServer.transport,
		ErrorLog:  slog.NewLogLogger(a.c.opts.Logger.Handler(), slog.LevelWarn),
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", "file-server"
			r.Out.Header.Set(agentDirHeader, a.dir)
			r.Out.Header.Set(agentIDHeader, a.id())
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			a.c.opts.Logger.Warn("reach the file server", "agent", a.name, "error", err)
			a.files.Handler().ServeHTTP(w, r)
		},
	}
	proxy.ServeHTTP(w, r)
}

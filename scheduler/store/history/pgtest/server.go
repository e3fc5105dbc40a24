// Package pgtest runs real PostgreSQL servers for tests.
//
// It uses the servers of Debian's package postgresql. Each has its own directory and listens only on a Unix
// socket there. Servers end with the test, even if that is killed. They run as an unprivileged user,
// because PostgreSQL refuses to run as root, and without fsync, because tests kill processes, not machines.
package pgtest

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib" // registers "pgx"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// Server is a PostgreSQL server. Only Database and URL are safe for concurrent use.
type Server struct {
	dir       string // data, socket and log
	bin       string
	cred      *syscall.Credential // nil: the user who runs the test
	cmd       *exec.Cmd
	exposeMu  sync.Mutex
	databases atomic.Int64
	spawn     chan func() // runs on the thread that starts processes
}

// Start creates a server and waits until it accepts connections.
func Start() (*Server, error) {
	initdb, err := testenv.FindFile("/usr/lib/postgresql/*/bin/initdb")
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "perigee-pg-") // short, because socket paths are limited
	if err != nil {
		return nil, err
	}
	s := &Server{dir: dir, bin: filepath.Dir(initdb), spawn: make(chan func())}
	go s.spawnLoop()
	if err := s.prepare(); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Server) prepare() error {
	if err := s.useUnprivilegedUser(); err != nil {
		return err
	}
	if err := s.exposeInstallation(); err != nil {
		return err
	}
	initdb := s.command(s.bin+"/initdb", "-D", s.dataDir(), "-U", "perigee", "-A", "trust", "-E", "UTF8",
		"--locale=C.UTF-8", "--no-sync")
	if output, err := initdb.CombinedOutput(); err != nil {
		return fmt.Errorf("initdb: %w: %s", err, output)
	}
	if err := s.Restart(); err != nil {
		return err
	}
	return s.WaitServing(time.Minute)
}

// useUnprivilegedUser gives the directory to a user that PostgreSQL accepts.
func (s *Server) useUnprivilegedUser() error {
	if os.Getuid() != 0 {
		return nil
	}
	u, err := user.Lookup("nobody")
	if err != nil {
		return fmt.Errorf("find a user to run PostgreSQL as: %w", err)
	}
	uid, err1 := strconv.ParseUint(u.Uid, 10, 32)
	gid, err2 := strconv.ParseUint(u.Gid, 10, 32)
	s.cred = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	return errors.Join(err1, err2, os.Chown(s.dir, int(uid), int(gid)))
}

func (s *Server) dataDir() string { return filepath.Join(s.dir, "data") }
func (s *Server) logPath() string { return filepath.Join(s.dir, "log") }

func (s *Server) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(s.exposed(program), args...)
	cmd.Dir, cmd.Env = s.dir, append(os.Environ(), s.exposed(testenv.LibraryPath()))
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: s.cred, Pdeathsig: syscall.SIGQUIT}
	return cmd
}

// spawnLoop starts the server's processes. With Pdeathsig, a process dies with the thread that started it, so all are
// started from this long-lived thread.
func (s *Server) spawnLoop() {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread() // or the thread exits, which kills processes that others have started from it
	for f := range s.spawn {
		f()
	}
}

// Restart starts the server again after Kill, with the data it had. It does not wait until the server
// accepts connections.
func (s *Server) Restart() error {
	if s.cmd != nil {
		return errors.New("the server is already running")
	}
	log, err := os.OpenFile(s.logPath(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o666)
	if err != nil {
		return err
	}
	defer log.Close() // the process has its own copy
	cmd := s.command(s.bin+"/postgres", "-D", s.dataDir(), "-k", s.dir, "-c", "listen_addresses=",
		"-c", "fsync=off", "-c", "max_connections=100", "-c", "shared_buffers=64MB", "-c", "timezone=UTC")
	cmd.Stdout, cmd.Stderr = log, log
	started := make(chan error)
	s.spawn <- func() { started <- cmd.Start() }
	if err := <-started; err != nil {
		return err
	}
	s.cmd = cmd
	return nil
}

// WaitServing waits until the server accepts connections.
func (s *Server) WaitServing(timeout time.Duration) error {
	db, err := sql.Open("pgx", s.URL("postgres"))
	if err != nil {
		return err
	}
	defer db.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for {
		if err = db.PingContext(ctx); err == nil {
			return nil
		}
		if retry.Sleep(ctx, 20*time.Millisecond) != nil {
			output, _ := os.ReadFile(s.logPath())
			return fmt.Errorf("PostgreSQL is not ready after %v: %w; its last output:\n%s",
				timeout, err, output[max(0, len(output)-4<<10):])
		}
	}
}

// URL returns the URL of a database.
func (s *Server) URL(database string) string {
	return "postgres:///" + database + "?host=" + s.dir + "&user=perigee"
}

// Database creates an empty database and returns its URL.
func (s *Server) Database() (string, error) {
	db, err := sql.Open("pgx", s.URL("postgres"))
	if err != nil {
		return "", err
	}
	defer db.Close()
	name := fmt.Sprintf("test%d", s.databases.Add(1))
	if _, err := db.Exec("CREATE DATABASE " + name); err != nil {
		return "", fmt.Errorf("make a database: %w", err)
	}
	return s.URL(name), nil
}

// Kill ends the server and all its processes with SIGKILL and waits for them.
func (s *Server) Kill() {
	if s.cmd == nil {
		return
	}
	server := s.cmd.Process.Pid
	_ = syscall.Kill(server, syscall.SIGSTOP) // so that it starts no more processes
	others := children(server)
	for _, pid := range append(others, server) {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
	_ = s.cmd.Wait()
	s.cmd = nil
	for _, pid := range others { // a new server does not wait for the old one's processes
		for isAlive(pid) {
			time.Sleep(time.Millisecond)
		}
	}
}

// children returns the child processes of a process.
func children(ppid int) (pids []int) {
	all, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range all {
		if state, parent := readProcStat(path); state != "" && parent == ppid {
			pid, _ := strconv.Atoi(strings.Split(path, "/")[2])
			pids = append(pids, pid)
		}
	}
	return pids
}

func isAlive(pid int) bool {
	state, _ := readProcStat(fmt.Sprintf("/proc/%d/stat", pid))
	return state != "" && state != "Z" && state != "X"
}

// readProcStat returns the state of a process, or "" if there is none, and its parent.
func readProcStat(path string) (state string, parent int) {
	output, _ := os.ReadFile(path)
	_, rest, _ := strings.Cut(string(output), ") ") // the program's name is in parentheses
	fields := strings.Fields(rest)
	if len(fields) < 2 {
		return "", 0
	}
	parent, _ = strconv.Atoi(fields[1])
	return fields[0], parent
}

// Close stops the server and removes its directory.
func (s *Server) Close() {
	if s.cmd != nil {
		_ = s.cmd.Process.Signal(syscall.SIGQUIT) // ends all processes immediately and frees their shared memory
		_ = s.cmd.Wait()
		s.cmd = nil
	}
	close(s.spawn)
	_ = os.RemoveAll(s.dir)
}

// Shared is a server for all tests of a package. Call Close in TestMain.
type Shared struct {
	once   sync.Once
	server *Server
	err    error
}

// Server returns the server and starts it on the first call. It skips the test if PostgreSQL is not
// installed.
func (s *Shared) Server(t testing.TB) *Server {
	t.Helper()
	s.once.Do(func() { s.server, s.err = Start() })
	testenv.Require(t, s.err)
	return s.server
}

// Database returns the URL of a new, empty database.
func (s *Shared) Database(t testing.TB) string {
	t.Helper()
	address, err := s.Server(t).Database()
	testenv.Require(t, err)
	return address
}

// Close stops the server if it was started.
func (s *Shared) Close() {
	if s.server != nil {
		s.server.Close()
	}
}

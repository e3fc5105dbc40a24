// Package zktest runs real ZooKeeper servers for tests, and a TCP proxy that can cut their connections.
//
// It uses Debian's package zookeeper. Each server listens on loopback and has its own directory. Servers
// end with the test, even if that is killed. By default they do not sync to disk, because tests kill
// processes, not machines.
package zktest

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// classPath returns the jars of a server. The manifest of zookeeper.jar lists them only at their installed paths.
// slf4j-simple prints the log to standard error.
var classPath = sync.OnceValues(func() (string, error) {
	var paths []string
	for _, name := range []string{"zookeeper", "zookeeper-jute", "slf4j-api", "slf4j-simple", "metrics-core",
		"snappy-java", "commons-io", "netty-buffer", "netty-codec", "netty-common", "netty-handler", "netty-resolver",
		"netty-transport", "netty-transport-native-epoll", "netty-transport-native-unix-common"} {
		path, err := testenv.FindFile("/usr/share/java/" + name + ".jar")
		if err != nil {
			return "", err
		}
		paths = append(paths, path)
	}
	_, err := testenv.LookPath("java")
	return strings.Join(paths, ":"), err
})

// MaxSession is the longest session timeout that servers grant. Such a session survives any slow machine; end it with
// Proxy.Expire.
const MaxSession = 10 * time.Minute

// syncTimeout is how long a new leader waits for its followers, before it calls another election.
const syncTimeout = 15 * time.Second

// Options configures servers.
type Options struct {
	Sync bool          // sync to disk, as in production
	Tick time.Duration // sessions last at least 2 ticks, and peers may be silent for 10; 0 means 250ms
	Log  string        // log level of the servers; "" means warn
	Heap int           // heap of each server's JVM in MiB; 0 means 384
	// GC has the JVM's flags for garbage collection. The default collector starts fastest, but pauses longest.
	GC []string
	// Properties are Java system properties, as NAME=VALUE.
	Properties []string

	// ReadOnly lets a server without a quorum serve clients that only read.
	ReadOnly bool

	config string // more lines of zoo.cfg
}

// Server is a ZooKeeper server. It is not safe for concurrent use.
type Server struct {
	Address string // host:port for clients

	dir      string // also contains the log
	logLevel string
	heapMiB  int
	jvmFlags []string
	readOnly bool
	cmd      *exec.Cmd
	ports    *testport.Range
	spawn    chan func() // runs on the thread that starts processes
}

// Start starts one server in dir and waits until it serves clients. It does not delete dir afterwards.
func Start(dir string, o Options) (*Server, error) {
	servers, err := StartEnsemble(dir, 1, o)
	if err != nil {
		return nil, err
	}
	return servers[0], nil
}

// StartEnsemble starts an ensemble of n servers and waits until it serves clients.
func StartEnsemble(dir string, n int, o Options) ([]*Server, error) {
	if _, err := classPath(); err != nil {
		return nil, err
	}
	if o.GC == nil {
		o.GC = []string{"-XX:+UseSerialGC"}
	}
	flags := slices.Clone(o.GC)
	for _, p := range o.Properties {
		flags = append(flags, "-D"+p)
	}
	if o.Tick == 0 {
		o.Tick = 250 * time.Millisecond
	}
	var err error
	ports := make([]*testport.Range, n) // each server has one for clients, and two for its peers
	for i := range ports {
		if ports[i], err = testport.Claim(3); err != nil {
			for _, claimed := range ports[:i] {
				claimed.Release()
			}
			return nil, err
		}
	}
	peers := ""
	for i := 0; n > 1 && i < n; i++ {
		peers += fmt.Sprintf("server.%d=127.0.0.1:%d:%d\n", i+1, ports[i].First+1, ports[i].First+2)
	}
	servers := make([]*Server, n)
	for i := range servers {
		servers[i] = &Server{
			Address: ports[i].Address(), ports: ports[i],
			dir: filepath.Join(dir, strconv.Itoa(i+1)), logLevel: o.Log, jvmFlags: flags, heapMiB: cmp.Or(o.Heap, 384),
			readOnly: o.ReadOnly, spawn: make(chan func()),
		}
		go servers[i].spawnLoop()
		if n > 1 {
			// Elections have timeouts, and never finish if parallel tests starve the JVMs. Processes inherit the
			// priority of the thread that starts them. Only root can raise it.
			servers[i].spawn <- func() { _ = syscall.Setpriority(syscall.PRIO_PROCESS, 0, -10) }
		}
		err = errors.Join(err, servers[i].writeConfig(i+1, ports[i].First, peers, o), servers[i].Restart())
	}
	for _, s := range servers {
		err = errors.Join(err, s.WaitServing(time.Minute))
	}
	if err != nil {
		for _, s := range servers {
			s.Close()
		}
		return nil, err
	}
	return servers, nil
}

// Addresses returns the servers' addresses, for Options.Servers.
func Addresses(servers []*Server) []string {
	var all []string
	for _, s := range servers {
		all = append(all, s.Address)
	}
	return all
}

func (s *Server) writeConfig(id, port int, peers string, o Options) error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	sync := "no"
	if o.Sync {
		sync = "yes"
	}
	config := fmt.Sprintf("tickTime=%d\nmaxSessionTimeout=%d\ninitLimit=%d\nsyncLimit=10\ndataDir=%s\n"+
		"clientPort=%d\nclientPortAddress=127.0.0.1\n"+
		"admin.enableServer=false\nforceSync=%s\nmaxClientCnxns=0\nautopurge.snapRetainCount=3\n"+
		"autopurge.purgeInterval=1\n"+
		"4lw.commands.whitelist=srvr,ruok,mntr\n%s",
		o.Tick.Milliseconds(), MaxSession.Milliseconds(), syncTimeout/o.Tick, s.dir, port, sync, peers+o.config)
	return errors.Join(
		os.WriteFile(filepath.Join(s.dir, "zoo.cfg"), []byte(config), 0o600),
		os.WriteFile(filepath.Join(s.dir, "myid"), fmt.Appendf(nil, "%d\n", id), 0o600))
}

// spawnLoop starts the server's processes. With Pdeathsig, a process dies with the thread that started it, so all are
// started from this long-lived thread.
func (s *Server) spawnLoop() {
	runtime.LockOSThread()
	for f := range s.spawn {
		f()
	}
}

// Restart starts the server again after Kill, with the data it had. It does not wait until the
// server serves clients.
func (s *Server) Restart() error {
	if s.cmd != nil {
		return errors.New("the server is already running")
	}
	if err := s.removeEmptyLogs(); err != nil {
		return err
	}
	jars, _ := classPath() // checked by StartEnsemble
	cmd := testenv.Command("java", fmt.Sprintf("-Xmx%dm", s.heapMiB),
		"-XX:TieredStopAtLevel=1", "-Xshare:auto", "-XX:-UsePerfData",
		"-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote", "-Dzookeeper.jmx.log4j.disable=true",
		// During an election, servers repeat their votes at least this often. By default the interval
		// doubles up to a minute, so a lost vote can delay an election by as long.
		"-Dzookeeper.fastleader.maxNotificationInterval=500",
		// A follower of 3.8.0 that catches up by a DIFF accepts the new epoch before it has the transactions. If it
		// wins the next election, acknowledged writes are lost (ZOOKEEPER-4643, ZOOKEEPER-4785).
		"-Dzookeeper.forceSnapshotSync=true",
		"-Dreadonlymode.enabled="+strconv.FormatBool(s.readOnly),
		"-Dorg.slf4j.simpleLogger.defaultLogLevel="+cmp.Or(s.logLevel, "warn"),
		"-Dorg.slf4j.simpleLogger.showDateTime=true",
		"-cp", jars,
		"org.apache.zookeeper.server.quorum.QuorumPeerMain", filepath.Join(s.dir, "zoo.cfg"))
	log, err := os.OpenFile(s.logFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() // the process has its own copy
	cmd.Args = slices.Insert(cmd.Args, 1, s.jvmFlags...)
	cmd.Stdout, cmd.Stderr = log, log
	// With autogroup scheduling, a session of its own keeps the server from starving beside the processes of busy
	// tests.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	started := make(chan error)
	s.spawn <- func() { started <- cmd.Start() }
	if err := <-started; err != nil {
		return err
	}
	s.cmd = cmd
	return nil
}

// WaitServing waits until the server serves clients, which requires a quorum.
func (s *Server) WaitServing(timeout time.Duration) error {
	for end := time.Now().Add(timeout); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if s.mode() != "" {
			return nil
		}
	}
	log, _ := os.ReadFile(s.logFile())
	log = logNoise.ReplaceAll(log, nil)
	return fmt.Errorf("zookeeper at %s does not serve after %v; the end of its log:\n%s",
		s.Address, timeout, log[max(0, len(log)-4<<10):])
}

// logNoise matches stack frames, and the lines about each client that a server rejects.
var logNoise = regexp.MustCompile(`(?m)^(\tat .*|.*Close of session 0x0|.*ZooKeeperServer not running)\n`)

func (s *Server) logFile() string { return filepath.Join(s.dir, "log") }

// Kill kills the server with SIGKILL and waits for its end.
func (s *Server) Kill() {
	if s.cmd == nil {
		return
	}
	_ = s.cmd.Process.Kill()
	_ = s.cmd.Wait()
	s.cmd = nil
}

// Stop suspends the server's process until Cont.
func (s *Server) Stop() error { return s.cmd.Process.Signal(syscall.SIGSTOP) }

// Cont resumes a suspended server.
func (s *Server) Cont() error { return s.cmd.Process.Signal(syscall.SIGCONT) }

// IsLeader reports whether the server leads its ensemble.
func (s *Server) IsLeader() bool { return s.mode() == "leader" }

// mode returns standalone, leader, follower or read-only, or "" while the server serves no clients.
func (s *Server) mode() string {
	c, err := net.DialTimeout("tcp", s.Address, time.Second)
	if err != nil {
		return ""
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(time.Second))
	if _, err := c.Write([]byte("srvr")); err != nil {
		return ""
	}
	response, _ := io.ReadAll(c)
	_, mode, _ := strings.Cut(string(response), "Mode: ")
	mode, _, _ = strings.Cut(mode, "\n")
	return mode
}

// Close kills the server and releases its ports.
func (s *Server) Close() {
	s.Kill()
	close(s.spawn)
	s.ports.Release()
}

// Package mesostest runs real Mesos clusters for tests, from the programs that are installed under the prefix in the
// environment variable PERIGEE_TEST_MESOS_DIR. It needs root.
//
// A cluster listens on loopback, and has its own ports, directories, cgroups and mount namespace, so that several can
// run concurrently. Close kills its executors and tasks, and removes everything except the directory. If a test is
// killed, masters and agents die with it, and the next cluster on the machine removes the rest.
//
// All methods return within Timeout. Do not use one cluster's methods concurrently.
package mesostest

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/perigee-sched/perigee/internal/testsupport/isolation"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// Timeout limits each wait for Mesos.
const Timeout = time.Minute

// Options configure a cluster. Flags are written as for Mesos, --name=value, and replace defaults of the same name.
type Options struct {
	// Dir holds work directories and logs. Tasks' users must be able to reach it. New creates one if it is "".
	Dir    string
	Agents []AgentOptions

	// Masters is the number of masters, default 1. Several need ZooKeeper, a URL such as zk://127.0.0.1:2181/mesos.
	Masters   int
	ZooKeeper string
	// Domain gives the machines the host names master1.DOMAIN, agent1.DOMAIN and so on, which need not resolve. Without
	// it, they are named by their addresses: masters 127.0.0.1, and agents 127.0.0.1, 127.0.0.2 and so on.
	Domain string

	MasterFlags []string
	AgentFlags  []string // of all agents

	// Credentials is a file in the JSON format of mesos-master's --credentials. With it, frameworks and all HTTP
	// clients of masters and agents must authenticate.
	Credentials string
	// TLS, if not nil, makes masters and agents accept only TLS.
	TLS *TLS
	// TrustedCAs is a PEM file that replaces the system's CAs for the agents and their tasks.
	TrustedCAs string
	// SeparateCaches is only for devcluster; see its options.
	SeparateCaches bool
}

// TLS has the PEM files of the certificate that masters and agents share.
type TLS struct{ Cert, Key string }

// Cluster is a running Mesos cluster.
type Cluster struct {
	Dir    string
	Agents []*Agent

	opts      Options
	programs  installation
	namespace *isolation.Namespace
	masters   []*daemon
	ports     []*testport.Range
}

// New starts a cluster that ends with the test. If the test fails, it logs the ends of Mesos's logs, and keeps the
// directory. It skips the test unless Enabled.
func New(t testing.TB, opts Options) *Cluster {
	t.Helper()
	if !Enabled() {
		t.Skip("needs real Mesos: run make test-mesos")
	}
	if opts.Dir == "" {
		dir, err := os.MkdirTemp("", "perigee-mesos-")
		if err == nil {
			err = os.Chmod(dir, 0o755)
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if !t.Failed() {
				os.RemoveAll(dir)
			}
		})
		opts.Dir = dir
	}
	c, err := Start(opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.LogTails())
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// Start starts a cluster, and waits until a master leads and all agents have registered.
func Start(opts Options) (*Cluster, error) {
	programs, err := findInstallation(os.Getenv(Variable))
	if err != nil {
		return nil, err
	}
	if os.Geteuid() != 0 {
		return nil, errors.New("start Mesos: agents need cgroups and mounts; run the tests as root")
	}
	opts.Masters = max(opts.Masters, 1)
	if opts.Masters > 1 && opts.ZooKeeper == "" {
		return nil, fmt.Errorf("start Mesos: %d masters need Options.ZooKeeper", opts.Masters)
	}
	isolation.RemoveStaleCgroups()
	c := &Cluster{Dir: opts.Dir, opts: opts, programs: programs}
	c.namespace, err = isolation.NewNamespace(func() error { return prepareMounts(opts.TrustedCAs) })
	if err != nil {
		return nil, fmt.Errorf("start Mesos: %w", err)
	}
	if err := c.start(); err != nil {
		return nil, errors.Join(fmt.Errorf("start Mesos: %w", err), c.Close())
	}
	return c, nil
}

func (c *Cluster) start() error {
	for n := 1; n <= c.opts.Masters; n++ {
		if err := c.addMaster(n); err != nil {
			return err
		}
	}
	if err := c.StartMaster(); err != nil {
		return err
	}
	for i, opts := range c.opts.Agents {
		a, err := c.newAgent(i+1, opts)
		if err != nil {
			return err
		}
		c.Agents = append(c.Agents, a)
		if err := a.spawn(); err != nil {
			return err
		}
	}
	for _, a := range c.Agents {
		if err := a.AwaitRegistered(); err != nil {
			return err
		}
	}
	return nil
}

// newDaemon prepares a master or an agent, with a directory and a port.
func (c *Cluster) newDaemon(name, program, ip string) (*daemon, error) {
	port, err := c.claim(1)
	if err != nil {
		return nil, err
	}
	d := &daemon{name: name, program: program, namespace: c.namespace, dir: filepath.Join(c.Dir, name),
		address: fmt.Sprintf("%s:%d", ip, port.First), hostname: ip, env: []string{testenv.Path()}}
	if c.opts.Domain != "" {
		d.hostname = name + "." + c.opts.Domain
	}
	if tls := c.opts.TLS; tls != nil {
		d.env = append(d.env, "LIBPROCESS_SSL_ENABLED=true", "LIBPROCESS_SSL_CERT_FILE="+tls.Cert,
			"LIBPROCESS_SSL_KEY_FILE="+tls.Key)
	}
	d.setFlags("--ip="+ip, fmt.Sprintf("--port=%d", port.First), "--hostname="+d.hostname, "--work_dir="+d.WorkDir())
	return d, os.MkdirAll(d.dir, 0o755)
}

func (c *Cluster) claim(n int) (*testport.Range, error) {
	ports, err := testport.Claim(n)
	if err == nil {
		c.ports = append(c.ports, ports)
	}
	return ports, err
}

// Detector returns how agents and schedulers find the leading master: the ZooKeeper URL, or host:port.
func (c *Cluster) Detector() string { return cmp.Or(c.opts.ZooKeeper, c.masters[0].address) }

// LogTails returns the last lines of the logs of masters and agents, with their paths.
func (c *Cluster) LogTails() string {
	var tails []string
	for _, m := range c.masters {
		tails = append(tails, m.logTail())
	}
	for _, a := range c.Agents {
		tails = append(tails, a.logTail())
	}
	return strings.Join(tails, "\n")
}

// Close kills masters, agents and all that they have started, and removes their cgroups and mounts.
func (c *Cluster) Close() error {
	errs := []error{c.KillMaster()}
	for _, a := range c.Agents {
		errs = append(errs, a.powerOff())
	}
	c.namespace.Close()
	for _, ports := range c.ports {
		ports.Release()
	}
	return errors.Join(errs...)
}

package mesos

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"time"

	"github.com/perigee-sched/perigee/internal/libprocess"
	"github.com/perigee-sched/perigee/internal/network"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// Options are the options of a Driver. Zero values are replaced by the defaults, if there are any.
type Options struct {
	// Master is "host:port[,host:port…]" or "zk://h1:2181,h2:2181/mesos".
	Master string
	// ZooKeeperTLS applies to the ZooKeeper in Master.
	ZooKeeperTLS zookeeper.TLS

	Framework FrameworkOptions
	Executor  ExecutorOptions

	// Credentials authenticate to the masters. FrameworkInfo has their principal.
	Credentials Credentials
	// TLS, if not nil, is used for connections to masters and agents, also by executors.
	TLS *libprocess.TLS

	// Deliver passes events to the engine, in order, and blocks while the engine is busy. One call has
	// all events that arrived in the meantime. An error ends Run.
	Deliver func(ctx context.Context, events ...core.Input) error

	// IsLeader reports whether this scheduler still leads. It is called before every write to Mesos. Without it, a
	// scheduler that was paused after the engine requested a SUBSCRIBE could take the subscription from the new leader.
	// If it returns false, the subscription ends. If it is nil, the scheduler always leads.
	IsLeader func() bool

	// Logins, if not nil, returns the credentials for the registry of a job's image, as Docker's config.json,
	// nil if there are none.
	Logins func(job, image string) []byte

	// CNINetwork is the network in which Mesos's own containerizer maps ports; "" if there is none.
	CNINetwork string

	// MayRoute, if not nil, restricts the labels that route traffic.
	MayRoute RouteCheck

	// Proof, if not nil, derives from a task's key the token with which its executor requests secrets.
	Proof func(key string) string

	Logger *slog.Logger // slog.Default() when nil

	// MaxSilence is how long, in heartbeat intervals of the master, a stream
	// may be silent before it is dropped; 2.5 when 0.
	MaxSilence float64
	// MinBackoff and MaxBackoff bound the delay before the next search for the master. The delay doubles
	// with each attempt, and jitter shortens it by up to half. The defaults are 200 ms and 15 s.
	MinBackoff, MaxBackoff time.Duration
	// CallTimeout limits the time to connect, and requests outside a subscription. The default is 10 s.
	CallTimeout time.Duration
	// StallTimeout limits how long a master that still sends heartbeats may respond to none of a connection's calls.
	// After that their outcome is unknown, and the subscription ends. The default is 5 min.
	StallTimeout time.Duration
	// MinAgentsInterval and MaxAgentsInterval bound the time between two GET_AGENTS; the defaults are 1 s and 30 s.
	// Without demand Mesos makes no offers, so only this list shows that an agent joined.
	MinAgentsInterval, MaxAgentsInterval time.Duration
	// Lanes is the number of connections for calls other than RECONCILE; 8 if 0.
	Lanes int
	// Random returns numbers in [0,1) for the jitter; math/rand if nil.
	Random func() float64

	// dial replaces the network in tests.
	dial func(ctx context.Context, address string) (net.Conn, error)
}

// FrameworkOptions describe this framework to Mesos.
type FrameworkOptions struct {
	Name string // "perigee" when empty
	// User is the user that executors run as, unless a command says otherwise. Mesos does not allow a
	// framework to change it. "root" when empty.
	User string
	Role string // "perigee" when empty
	// FurtherRoles have reservations that are only for the jobs that name them. Core decides which it subscribes to.
	FurtherRoles []string
	// FailoverTimeout is how long Mesos keeps the tasks of a framework that is
	// not subscribed; one week when 0.
	FailoverTimeout time.Duration
	// GPUs allows tasks to use GPUs. By default, Mesos offers agents with GPUs only to such frameworks.
	GPUs      bool
	Principal string // the credentials' when empty
	WebUI     string // URL
	Hostname  string // the machine's when empty
}

// ExecutorOptions describe how executors are started.
type ExecutorOptions struct {
	// URL is where agents fetch perigee-executor from.
	URL string
	// SHA256 is its checksum, in hex. It is verified before every start.
	SHA256 string
	// Key, if not nil, is called at each subscription. It returns the key in the URL's query with which
	// agents may download, "" for none.
	Key func() string
	// CPUs and Memory (MB) are used by each executor, in addition to its task. The default and minimum
	// are those of Mesos: 0.01 and 32.
	CPUs, Memory float64
	// Environment has variables for the executor.
	Environment map[string]string
	// AgentDir, if not "", is a directory that exists on all agents. See standardDirs.
	AgentDir string
}

// Mesos's MIN_CPUS and MIN_MEM (src/master/constants.hpp): below them it warns
// for every executor, and its isolators round up.
const (
	minExecutorCPUs   = 0.01
	minExecutorMemory = 32
)

// Overhead returns the resources that each task's executor adds to the task's own.
func (o ExecutorOptions) Overhead() placement.Amounts {
	return placement.Amounts{
		CPUs:   toMillis(max(o.CPUs, minExecutorCPUs)),
		Memory: toMillis(max(o.Memory, minExecutorMemory)),
	}
}

// Validate returns an error if options are missing or malformed.
func (o Options) Validate() error {
	var errs []error
	if _, err := parseMaster(o.Master); err != nil {
		errs = append(errs, err)
	}
	if o.Executor.URL == "" {
		errs = append(errs, errors.New("the executor's URL is missing: agents fetch perigee-executor from there"))
	}
	if b, err := hex.DecodeString(o.Executor.SHA256); err != nil || len(b) != 32 {
		errs = append(errs, fmt.Errorf("the executor's SHA-256 %q is not 64 hexadecimal digits", o.Executor.SHA256))
	}
	return errors.Join(errs...)
}

func (o Options) withDefaults() Options {
	if o.IsLeader == nil {
		o.IsLeader = func() bool { return true }
	}
	setDefault(&o.Framework.Name, "perigee")
	setDefault(&o.Framework.User, "root")
	setDefault(&o.Framework.Role, "perigee")
	setDefault(&o.Framework.FailoverTimeout, 7*24*time.Hour)
	if o.Framework.Hostname == "" {
		o.Framework.Hostname, _ = os.Hostname()
	}
	setDefault(&o.Framework.Principal, o.Credentials.Principal)
	setDefault(&o.MaxSilence, 2.5)
	setDefault(&o.MinBackoff, 200*time.Millisecond)
	setDefault(&o.MaxBackoff, 15*time.Second)
	setDefault(&o.CallTimeout, 10*time.Second)
	setDefault(&o.StallTimeout, 5*time.Minute)
	setDefault(&o.MinAgentsInterval, time.Second)
	setDefault(&o.MaxAgentsInterval, 30*time.Second)
	setDefault(&o.Lanes, 8)
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.Random == nil {
		o.Random = rand.Float64
	}
	if o.dial == nil {
		dialer := network.Dialer{Timeout: o.CallTimeout, KeepAlive: 15 * time.Second}
		o.dial = func(ctx context.Context, address string) (net.Conn, error) {
			return dialer.DialContext(ctx, "tcp", address)
		}
	}
	return o
}

func setDefault[T comparable](value *T, fallback T) {
	var zero T
	if *value == zero {
		*value = fallback
	}
}

package serverset

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// Scheduler is the part of the engine that the Announcer uses.
type Scheduler interface {
	// LeaderContext waits until this scheduler leads. It returns a context that ends with the leadership. The caller
	// must always call cancel.
	LeaderContext(ctx context.Context) (runCtx context.Context, cancel context.CancelFunc, epoch uint64, err error)
	// Leads reports whether this scheduler leads and can be sure that no other does.
	Leads() bool
	// View returns the newest durable state.
	View() View
	// Changes returns a stream of changed jobs, starting now.
	Changes() Changes
	// Announced reports that tasks and deploys that wait for their announcement have been announced.
	Announced(ctx context.Context, tasks []string, deploys map[string]uint32) error
}

// Changes is a stream of changed jobs. Next returns the jobs that changed since its last call, or all if
// any job may have changed.
type Changes interface {
	Next(ctx context.Context) (jobs []string, all bool, err error)
	// SetWatched turns detailed notifications for a job on or off.
	SetWatched(job string, enabled bool)
}

// Options configure an Announcer. Scheduler is required.
type Options struct {
	Scheduler Scheduler
	// ZooKeeper is the location of ServerSets for jobs that specify only a path, which is relative to
	// this one: zk://host:2181,host:2181/services. If it is "", such jobs are not announced.
	ZooKeeper string
	// Credentials for ZooKeeper as user:password; may be empty. They are not used for ensembles that
	// jobs specify, because anyone who can deploy could read them there.
	Credentials string
	// TLS applies to ZooKeeper, and to the ensembles of jobs whose servers are all in TLSServers. Otherwise a deployer
	// could use the client certificate at any server that trusts it.
	TLS        zookeeper.TLS
	TLSServers []string
	// Path is the default path for services, with the placeholders {team}, {stage} and {name}. If it is
	// "", only services that specify a path are announced.
	Path string
	// Reserved lists locations with other data, as zk://host:2181/path. Nothing is announced there.
	Reserved []string
	// Log is optional.
	Log *slog.Logger
}

// Announcer announces instances while its scheduler leads. It is safe for concurrent use.
type Announcer struct {
	Options
	Stats   Stats
	locator *locator

	mu      sync.Mutex
	current *reconciler // nil while this scheduler does not lead
}

// New returns an Announcer. Call Run to start it.
func New(o Options) (*Announcer, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	p, err := newLocator(o.ZooKeeper, o.Path, o.Reserved)
	if err != nil {
		return nil, fmt.Errorf("announce.zookeeper: %w", err)
	}
	if err := o.TLS.Check(); err != nil {
		return nil, fmt.Errorf("announce.tls: %w", err)
	}
	return &Announcer{Options: o, locator: p}, nil
}

// Run announces instances whenever this scheduler leads, until ctx is done. Announced instances remain
// in ZooKeeper. Run returns nil.
func (a *Announcer) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		ctx, cancel, epoch, err := a.Scheduler.LeaderContext(ctx)
		if err != nil {
			break
		}
		l := a.newReconciler(a.Scheduler.View().Cluster(), epoch)
		a.setReconciler(l)
		l.run(ctx)
		a.setReconciler(nil)
		cancel()
	}
	return nil
}

func (a *Announcer) setReconciler(l *reconciler) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.current = l
}

func (a *Announcer) currentReconciler() *reconciler {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.current
}

// Gauges returns statistics about the announcements. They are 0 while this scheduler does not lead.
func (a *Announcer) Gauges() (f Gauges) {
	if l := a.currentReconciler(); l != nil {
		for _, e := range l.allEnsembles() {
			e.addGauges(&f)
		}
	}
	return f
}

// Announces reports whether instances of a spec are announced.
func (a *Announcer) Announces(s *api.Spec) bool {
	_, ok, err := a.locator.locate(s)
	return ok || err != nil
}

// Problem returns why a job's instances are not announced correctly. It returns "" if they are, or if this scheduler
// does not lead.
func (a *Announcer) Problem(job string) string {
	if l := a.currentReconciler(); l != nil {
		return l.problem(job)
	}
	return ""
}

// newEnsemble returns an ensemble. The caller must start it with run.
func (l *reconciler) newEnsemble(servers string) (*ensemble, error) {
	credentials, hosts, name := "", servers, l.cluster
	if servers == "" {
		credentials, hosts = l.Credentials, l.locator.home
	} else {
		name = registryOf(l.cluster, servers)
	}
	tls := l.TLS
	isUnlisted := func(server string) bool { return !slices.Contains(l.TLSServers, server) }
	if servers != "" && slices.ContainsFunc(splitServers(servers), isUnlisted) {
		tls = zookeeper.TLS{}
	}
	client, err := zookeeper.NewAtRoot(zookeeper.Options{
		Servers: splitServers(hosts), Credentials: credentials, TLS: tls, Renew: true, Logger: l.Log,
	})
	if err != nil {
		return nil, err
	}
	return &ensemble{
		servers: hosts, external: servers != "", registry: newRegistry(root+"/"+name, credentials), term: l.term,
		leads: l.Scheduler.Leads, onAnnounced: l.announced.add,
		log: l.Log, stats: &l.Stats, client: client, sets: map[string]*set{}, ready: make(chan struct{}, 1),
		externals: externals{inUse: map[string]bool{}, changed: make(chan struct{}, 1)},
	}, nil
}

// throttleDelay returns the delay after an update that took the given time. It limits updates to a tenth of a
// processor, but is too short to be noticed.
func throttleDelay(took time.Duration) time.Duration { return min(9*took, 25*time.Millisecond) }

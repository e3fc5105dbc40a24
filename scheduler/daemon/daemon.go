// Package daemon assembles a scheduler process from the journal, the engine, the Mesos driver and the
// HTTP API.
//
// It owns the order in which components start and stop, the mapping of the configuration to their options, and all
// metrics except the API's. Everything else belongs to the components' own packages.
package daemon

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/build"
	"github.com/perigee-sched/perigee/internal/network"
	"github.com/perigee-sched/perigee/scheduler/auth/identity"
	"github.com/perigee-sched/perigee/scheduler/auth/oidc"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
	"github.com/perigee-sched/perigee/scheduler/auth/vault"
	"github.com/perigee-sched/perigee/scheduler/autoscale"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/discovery/balancer"
	"github.com/perigee-sched/perigee/scheduler/discovery/serverset"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/events/firehose"
	"github.com/perigee-sched/perigee/scheduler/events/webhook"
	"github.com/perigee-sched/perigee/scheduler/frontends/marathon"
	"github.com/perigee-sched/perigee/scheduler/frontends/repository"
	"github.com/perigee-sched/perigee/scheduler/frontends/singularity"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/mesos"
	"github.com/perigee-sched/perigee/scheduler/problemscan"
	"github.com/perigee-sched/perigee/scheduler/store/history"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
	"github.com/perigee-sched/perigee/scheduler/store/lease"
	"github.com/perigee-sched/perigee/scheduler/store/restore"
	"github.com/perigee-sched/perigee/scheduler/store/storage"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage"
	"github.com/perigee-sched/perigee/scheduler/verify/buckets"
	"github.com/perigee-sched/perigee/scheduler/verify/gate"
	"github.com/perigee-sched/perigee/scheduler/verify/mirror"
	"github.com/perigee-sched/perigee/ui"
)

// Options configure Run.
type Options struct {
	Config *config.Server
	Log    *slog.Logger
	// Listening, if not nil, receives the API's URL as soon as it is known.
	Listening func(url string)
	// Ready, if not nil, is called once this scheduler leads, or has read the journal and stands by for a
	// leader.
	Ready func()
	// OnStandby, if not nil, is called when this scheduler becomes a standby or stops being one; see TuneGC.
	OnStandby func(isStandby bool)
	// OnPreloaded, if not nil, is called when a new standby has loaded the state, before it is ready.
	OnPreloaded func()
	// NewCluster creates a cluster if journal.url has none. Otherwise that is an error in ZooKeeper, and in a directory
	// if the history or Mesos knows the cluster.
	NewCluster bool
	// OwnIssuer makes this scheduler's URL the default of identity.issuer, for a cluster without other schedulers.
	OwnIssuer bool
	// ArtifactDirs are for agents on the developer's own machine: see artifact.Fetcher.Dirs.
	ArtifactDirs []string
	// LocalImage is for such agents too: see registry.Options.Local.
	LocalImage func(ctx context.Context, image string) ([]byte, error)
	// AgentDir is for such agents too: see mesos.ExecutorOptions.
	AgentDir string
	// Now returns the wall clock's time; nil means time.Now.
	Now func() time.Time
	// Abandon, if not nil, requests a new framework id; see restore.Abandon.
	Abandon func(restore.Abandoned) error

	// For tests.
	onWork      core.Tracer
	openStorage func(address string, features []string) (journal.Journal, lease.Lease) // replaces journal.url
}

// Run runs a scheduler until ctx ends, and then returns nil, or until one of its components fails. The API is available
// from the start, before the journal is loaded and a Mesos master is found.
func Run(ctx context.Context, o Options) (err error) {
	defer raiseMaxProcs()()
	p := &process{Options: o, formerPeers: formerPeers{asked: make(chan struct{})}}
	defer func() { err = errors.Join(err, p.close()) }()
	if err := p.open(ctx); err != nil {
		return err
	}
	if o.Abandon != nil {
		if err := restore.Abandon(ctx, p.journal, p.lease, o.Abandon); err != nil {
			return err
		}
	}
	return p.run(ctx)
}

// process holds the components of a scheduler. open fills it.
type process struct {
	Options
	listener net.Listener
	url      string
	binary   *os.File      // perigee-executor
	machine  string        // the architecture that it is for
	mesos    mesos.Options // for connections to masters and agents
	// certificate of the API; nil for plain HTTP
	certificate  *reloader[*apiCertificate]
	authorities  *reloader[authorities] // nil without api.tls.ca
	journal      journal.Journal
	lease        lease.Lease
	storage      *storage.Storage
	formerPeers  formerPeers
	mayBeSecond  atomic.Bool          // see isUnconfirmed
	keys         func() *secrets.Keys // of stored secrets
	cachedKeys   func() *secrets.Keys // for hot paths that encrypt nothing
	engine       *engine.Engine
	engineRef    atomic.Pointer[engine.Engine] // the same, for callers that may come before it is set
	presign      buckets.Presigner             // nil unless buckets are granted
	mirror       *mirror.Mirror                // nil without one
	gates        *gate.Runner
	balancers    *balancer.Runner
	announcer    *serverset.Announcer
	preflights   preflightQueues
	vault        *vault.Vault // nil without one
	webhooks     *webhook.Runner
	firehose     *firehose.Runner   // nil if there is none
	repositories *repository.Runner // nil if none are followed
	marathon     *marathon.Server   // nil unless enabled
	usage        *usage.Meter
	autoscaler   *autoscale.Autoscaler
	recorder     *usage.Recorder
	driver       atomic.Pointer[mesos.Driver] // of the latest leadership
	history      *history.History             // nil if there is none
	oidc         *oidc.Verifier               // nil when no issuer is trusted
	issuer       *identity.Issuer             // nil without workload identity
	api          *httpapi.Server
	renewals     problemscan.Renewals
	ui           *ui.Server

	protectFailure atomic.Pointer[string] // why protectJournal has not succeeded
}

// open acquires everything that can fail: ports, files, locks.
func (p *process) open(ctx context.Context) error {
	if err := p.refuseOpenNewCluster(ctx); err != nil {
		return err
	}
	for _, warning := range UserWarnings(p.Config) {
		p.Log.Warn(warning)
	}
	executor, err := OpenExecutor(p.Config.Executor)
	if err != nil {
		return err
	}
	p.binary, p.machine = executor.File, executor.Machine
	if executor.Loader != "" {
		p.Log.Warn("the executor is linked dynamically: it runs only on agents, and in containers, "+
			"that have the same C library; build perigee with CGO_ENABLED=0",
			"executor", executor.Name(), "loader", executor.Loader)
	}
	sum := executor.SHA256
	if err := p.openMesos(); err != nil {
		return err
	}
	p.listener, err = network.Listen(p.Config.API.Listen)
	if err != nil {
		return fmt.Errorf("listen on api.listen: %w; if another scheduler runs there, choose another address", err)
	}
	p.url = p.Config.API.URL(p.listener.Addr())
	if p.OwnIssuer {
		p.Config.Identity.Issuer = cmp.Or(p.Config.Identity.Issuer, p.url)
	}
	apiTLS, err := p.apiTLS()
	if err != nil {
		return err
	}
	peerTLS, err := p.peerTLS()
	if err != nil {
		return err
	}
	if err := p.openJournal(ctx); err != nil {
		return err
	}
	if err := p.openHistory(ctx); err != nil {
		return err
	}
	if err := p.openLease(); err != nil {
		return err
	}
	p.openKeys()
	images, err := p.openImages()
	if err != nil {
		return err
	}
	p.mesos.Proof = func(key string) string { return p.cachedKeys().Proof(key) }
	signatures, err := p.newSignatureVerifier(images)
	if err != nil {
		return err
	}
	files, err := p.openStores()
	if err != nil {
		return err
	}
	registry := prometheus.NewRegistry()
	executors := p.executorOptions(sum)
	p.connect(executors, nil) // only to export its metrics, which start at 0
	gateStats := newGateMetrics()
	p.gates = gate.New(gate.Options{
		Deliver:    p.deliver,
		Leads:      p.leads,
		Transport:  p.egressTransport(),
		OnResponse: gateStats.observe,
		Log:        p.Log.With("part", "gate"),
	})
	p.balancers = balancer.New(balancer.Options{
		URL: p.Config.Balancer.URL, Deliver: p.deliver, Leads: p.leads, Log: p.Log.With("part", "balancer"),
		IsElected: func() bool { return p.engine.View().Leads },
	})
	p.preflights = newPreflightQueues()
	p.recorder = p.newRecorder()
	p.engine = engine.New(p.engineOptions(executors))
	p.engineRef.Store(p.engine)
	if err := registerMetrics(registry, p.engine, p.driver.Load, p.journal, p.lease); err != nil {
		return fmt.Errorf("register metrics: %w", err)
	}
	if err := errors.Join(registry.Register(gateStats), p.certificateMetrics(registry)); err != nil {
		return fmt.Errorf("register metrics: %w", err)
	}
	if p.history != nil {
		if err := registry.Register(historyCollector{p.history}); err != nil {
			return fmt.Errorf("register metrics: %w", err)
		}
	}
	if p.mirror != nil {
		if err := p.mirror.Register(registry); err != nil {
			return fmt.Errorf("register metrics: %w", err)
		}
	}
	if err := errors.Join(p.openWebhooks(registry), p.openFirehose(registry),
		p.openRepositories(registry), p.openIssuer(registry)); err != nil {
		return err
	}
	agents := p.mesos.Credentials.Transport(p.mesos.TLS)
	if err := p.openUsage(registry, agents); err != nil {
		return err
	}
	if err := p.openAutoscaler(registry); err != nil {
		return err
	}
	p.api, err = httpapi.New(httpapi.Options{
		Scheduler: p.engine, History: p.apiHistory(), Webhooks: p.webhooks, Repositories: p.apiRepositories(),
		Firehose: p.Config.Firehose.URL, Usage: p.usage, PastUsage: p.recorder.Archive,
		Cluster: p.Config.Cluster, Version: build.Version, Production: p.Config.Stages.ProductionStages(),
		Policy: PolicyOf(p.Config), Autoscaler: p.autoscaler, RunVariables: singularity.RunVariables,
		// Not by its path: a binary that is built or installed later has another checksum.
		Executor: fmt.Sprintf("/proc/self/fd/%d", p.binary.Fd()),
		Front:    p.withUI, BasePath: p.basePath(), Hosts: p.hosts(), NoExec: !p.Config.Access.Exec,
		Metrics: registry, Log: p.Log.With("part", "api"),
		Presign: p.presign, ReadChecksum: p.checksumReader(),
		Agents: agents,
		Stores: p.egressTransport(), Images: images, Signatures: signatures, Outputs: files, Keys: p.keys,
		Vault: p.vaultLogin(), Mirror: p.mirror, Issuer: p.issuer, TokensIssued: p.renewals.MarkIssued,
		Pull: func(ctx context.Context, url, host, job, image string) error {
			return p.driver.Load().Pull(ctx, url, host, job, image)
		},
		PullWithDocker: func(ctx context.Context, agent, job, image string) error {
			return p.driver.Load().PullWithDocker(ctx, agent, job, image)
		},
		MarathonProblem: func(job string) string { return p.marathon.ProblemOf(job) },
		RedeemLogin:     func(ticket string) []byte { return p.driver.Load().RedeemLogin(ticket) },
		MessageExecutor: func(m core.MessageExecutor) { p.driver.Load().Perform([]core.Call{m}) },
		// A session can expire up to one ZooKeeper tick late.
		FailoverTimeout: min(p.Config.Journal.SessionTimeout.Std()+5*time.Second, 30*time.Second),
		TLS:             apiTLS, PeerTLS: peerTLS, Access: p.access(), Limits: p.limits(),
		IsUnconfirmed: func() bool { return p.isUnconfirmed(p.engine.View()) },
		InitCode:      cmp.Or(p.Config.Access.InitCode, rand.Text()),
	})
	if err != nil {
		return err
	}
	p.api.Finder().Exposures = p.exposures
	return nil
}

// connect creates the driver of a leadership.
func (p *process) connect(executors mesos.ExecutorOptions, deliver engine.Deliver) engine.Driver {
	o := p.mesos
	o.Framework.WebUI = p.url
	o.Executor, o.IsLeader, o.Logger = executors, p.leads, p.Log.With("part", "mesos")
	o.Deliver = p.guardRegistration(accountEnds(p.recorder, deliver))
	d := mesos.New(o)
	p.driver.Store(d)
	return d
}

func (p *process) leads() bool { return p.engine.Leads() }

func (p *process) deliver(ctx context.Context, events ...core.Input) error {
	return p.engine.Deliver(ctx, events...)
}

func (p *process) engineOptions(executors mesos.ExecutorOptions) engine.Options {
	host, err := os.Hostname()
	if err != nil {
		host = "localhost"
	}
	return engine.Options{
		Core: core.Config{
			Overhead: executors.Overhead(), Policy: PolicyOf(p.Config),
			ReplaceAfter: p.Config.Defaults.UnreachableReplaceAfter.Millis(), FinishedKeep: p.Config.Finished.Keep,
			MaxPending: p.Config.Limits.Pending,
			Production: p.Config.Stages.ProductionStages(), Priorities: p.Config.Stages.PriorityByStage(),
			PreemptAfter:    p.Config.Stages.PreemptAfter.Millis(),
			Upload:          p.Config.Outputs.Upload(),
			AnnouncesAll:    p.Config.Announce.Path != "",
			Preflights:      true,
			WebhooksPerTeam: p.Config.Webhooks.PerTeam, MaxWebhooks: p.Config.Webhooks.Most,
			History: p.history != nil, FinishedFor: p.Config.Finished.KeepFor.Millis(),
		},
		History: p.engineHistory(), Journal: p.journal, Lease: p.lease, Logger: p.Log.With("part", "engine"),
		MaxEvents: p.Config.Events.Keep,
		Features:  announcedFeatures, Now: p.Now, OnWork: p.onWork, OnDurable: p.accountFinished,
		Trust:          p.executorTrust,
		QueryGates:     p.gates.Enqueue,
		Balance:        p.balancers.Change,
		Preflight:      p.preflights.enqueue,
		BeforeUpgrade:  p.backUpBeforeUpgrade,
		BeforeStepDown: p.saveBeforeStepDown,
		OnStandby:      p.OnStandby,
		OnPreloaded:    p.OnPreloaded,
		Connect:        func(deliver engine.Deliver) engine.Driver { return p.connect(executors, deliver) },

		BeforeElection: p.formerPeers.awaitAsked, SeenByFormerPeers: p.formerPeers.seenEntries, Accept: acceptJournal,
		Elected: core.Elected{
			Scheduler: fmt.Sprintf("%s/%d", host, os.Getpid()), Address: p.url, Version: build.Version,
			Incarnation: restore.NewIncarnation(), Secret: newClusterSecret(),
		},
	}
}

func (p *process) executorOptions(sum string) mesos.ExecutorOptions {
	e := p.Config.Executor
	environment := map[string]string{
		"PERIGEE_CACHE":      e.CacheDir,
		"PERIGEE_CACHE_SIZE": fmt.Sprint(int64(e.CacheSize)),
	}
	if len(e.Environment) > 0 {
		environment["PERIGEE_ENVIRONMENT"] = e.Environment.String()
	}
	if len(p.ArtifactDirs) > 0 {
		environment["PERIGEE_ARTIFACT_DIRS"] = strings.Join(p.ArtifactDirs, "\n")
	}
	if e.AllowRoot {
		environment["PERIGEE_ALLOW_ROOT"] = "1"
	}
	return mesos.ExecutorOptions{
		URL:         e.Source(p.url),
		SHA256:      sum,
		Key:         p.executorKey(sum),
		CPUs:        e.CPUs,
		Memory:      e.Memory.Mebi(),
		Environment: environment,
		AgentDir:    p.AgentDir,
	}
}

// run runs the components. The API stops first, since its requests need the engine. With a standby, the engine stops
// first instead: it hands over immediately, while the API forwards requests to the new leader.
func (p *process) run(ctx context.Context) error {
	if p.Listening != nil {
		p.Listening(p.url)
	}
	listener := p.listener
	p.listener = nil // Run closes it
	api := Component{"api", func(ctx context.Context) error { return p.api.Run(ctx, listener) }}
	scanner := &problemscan.Scanner{
		Scheduler: p.engine, Finder: p.api.Finder(), Renewals: &p.renewals, Absent: p.api.AbsentSchedulers,
		Log: p.Log.With("part", "api"),
	}
	// Webhooks, the firehose and token uses stop before the engine, because they save their state through it.
	components := []Component{
		{"gates", p.gates.Run}, {"balancers", p.balancers.Run}, {"engine", p.engine.Run}, {"readiness", p.notifyReady},
		{"webhooks", p.webhooks.Run}, {"token uses", p.api.TokenUses().Run}, {"usage", p.usage.Run},
		{"attention", scanner.Run}, {"listing", p.runLister}, {"autoscaler", p.autoscaler.Run},
		{"past usage", p.recorder.Run}, {"trust", p.distributeTrust}, {"preflights", p.runPreflights},
		{"sources", p.api.Sources().Run}, {"journal protection", p.protectJournal},
	}
	components = append(components, Component{"former peers", p.askFormerPeers})
	if p.firehose != nil {
		components = append(components, Component{"firehose", p.firehose.Run})
	}
	if p.repositories != nil {
		components = append(components, Component{"repositories", p.repositories.Run})
	}
	if p.issuer != nil {
		components = append(components, Component{"signing keys", p.maintainSigningKeys})
	}
	if p.marathon != nil {
		components = append(components, Component{"marathon", p.runMarathonAPI})
	}
	components = append(components, p.announcers()...)
	components = append(components, p.metricsAndDNS()...)
	if p.engine.Standby() {
		components = append([]Component{api}, components...)
	} else {
		components = append(components, api)
	}
	components = append(components, Component{"ui", p.ui.Run}) // stops first, or the API would wait for its streams
	if p.history != nil {                                      // stops last, so that it receives everything from the others
		components = append([]Component{{"history", p.history.Run}}, components...)
	}
	return RunComponents(ctx, components)
}

// saveBeforeStepDown saves the in-memory state of webhooks, the firehose, repositories and token uses before a
// hand-over.
func (p *process) saveBeforeStepDown(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { p.webhooks.Leave(ctx) })
	if p.firehose != nil {
		wg.Go(func() { p.firehose.Leave(ctx) })
	}
	if p.repositories != nil {
		wg.Go(func() { p.repositories.Leave(ctx) })
	}
	wg.Wait()
	p.api.TokenUses().Save(ctx)
}

// notifyReady calls Ready when the scheduler is ready. It does not wait for Mesos, which may start later.
func (p *process) notifyReady(ctx context.Context) error {
	v, err := p.engine.Await(ctx, func(v *engine.View) bool { return v.Leads || v.Loaded })
	if err == nil {
		p.logMissingKeys(v)
	}
	if err == nil && p.awaitStarted(ctx) == nil && p.Ready != nil {
		p.Ready()
	}
	<-ctx.Done()
	return nil
}

// close releases whatever open acquired and run did not release.
func (p *process) close() error {
	if p.mirror != nil {
		p.mirror.Close()
	}
	var errs []error
	if p.listener != nil {
		errs = append(errs, p.listener.Close())
	}
	if p.binary != nil {
		errs = append(errs, p.binary.Close())
	}
	if p.history != nil {
		p.history.Close() // unless Run did
	}
	if p.journal != nil {
		errs = append(errs, p.journal.Close())
	}
	if p.lease != nil {
		errs = append(errs, p.lease.Close())
	}
	if p.storage != nil {
		p.storage.Close()
	}
	return errors.Join(errs...)
}

// newClusterSecret returns a new secret for the first leader to store in a cluster.
func newClusterSecret() []byte {
	b := make([]byte, 32)
	_, _ = rand.Read(b) // never fails
	return b
}

package httpapi

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/auth/identity"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/outputs"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage/rollup"
	"github.com/perigee-sched/perigee/scheduler/verify/buckets"
	"github.com/perigee-sched/perigee/scheduler/verify/mirror"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
	"github.com/perigee-sched/perigee/scheduler/verify/signature"
)

// Options of a Server. Scheduler is required.
type Options struct {
	Scheduler Scheduler
	// Cluster is the cluster's name in the source of events; it defaults to "default".
	Cluster string
	// Production lists the stages whose jobs are production; core.DefaultProduction if nil.
	Production []string
	// Policy is the same as core's. It defines which hosts may be contacted for a spec, and which signatures are
	// required.
	Policy admit.Policy
	// Version is shown in responses and in the OpenAPI description.
	Version string
	// History provides records that have left the live state; nil if there is no history.
	History History
	// Executor is the path of the perigee-executor binary to serve to Mesos's fetcher; "" serves none.
	Executor string
	// Metrics are served at /metrics, including the server's own; nil uses a new registry.
	Metrics *prometheus.Registry
	// Log receives details that users do not see; it defaults to slog.Default().
	Log *slog.Logger
	// Announcements provides the state of announcements in ZooKeeper; nil if there are none.
	Announcements Announcements
	// Firehose is the destination of all events; "" if there is none.
	Firehose string
	// Webhooks delivers events; nil disables deliveries.
	Webhooks Webhooks
	// Agents sends requests to Mesos agents; nil uses a transport without credentials.
	Agents http.RoundTripper
	// MessageExecutor passes a framework message to Mesos without blocking. Only a subscribed leader calls it.
	MessageExecutor func(core.MessageExecutor)
	// Stores sends requests to artifact stores; nil uses a new transport.
	Stores http.RoundTripper
	// Presign signs requests for s3:// artifacts. It is required if Policy grants buckets.
	Presign buckets.Presigner
	// ReadChecksum reads a checksum with the logins of a job's team, from a URL that Policy allows; nil in tests.
	ReadChecksum func(ctx context.Context, job string, r api.ChecksumRequest) (string, error)
	// Pull makes an agent pull an image with a job's registry login, and waits until it is done; nil in tests.
	Pull func(ctx context.Context, url, host, job, image string) error
	// PullWithDocker is like Pull, for the Docker engine of the agent with an ID.
	PullWithDocker func(ctx context.Context, agent, job, image string) error
	// RedeemLogin returns the registry login for a ticket, or nil; it is nil in tests.
	RedeemLogin func(ticket string) []byte
	// Images queries registries about container images; nil uses a client without logins.
	Images *registry.Client
	// Mirror receives a copy of each image that is deployed; nil if there is none.
	Mirror *mirror.Mirror
	// Signatures verifies who has signed images and artifacts; nil verifies nothing.
	Signatures *signature.Verifier
	// Outputs has the files that tasks upload; nil if they upload none.
	Outputs outputs.Store
	// Keys returns the keys of stored secrets; nil if there are none.
	Keys func() *secrets.Keys
	// Vault returns how a task's executor logs in to Vault, nil if the task has no secrets there. It is nil without a
	// Vault.
	Vault func(ctx context.Context, t *record.Task, spec *api.Spec) (*api.VaultAccess, error)
	// Issuer signs and verifies the identity tokens of tasks; nil without workload identity.
	Issuer *identity.Issuer
	// TokensIssued is called with the ID of each task that gets identity tokens. It may be nil.
	TokensIssued func(task string)
	// MarathonProblem returns why Marathon's API does not list a job as its labels ask, or ""; nil in tests.
	MarathonProblem func(job string) string
	// TLS configures the API's own listener; nil means plain HTTP.
	TLS *tls.Config
	// PeerTLS returns the configuration for connections to other schedulers with https addresses. It is
	// called for each connection. If it is nil, the system's authorities are trusted.
	PeerTLS func() *tls.Config
	// Heartbeat is the interval between heartbeats of event streams; 0 means 15 s.
	Heartbeat time.Duration
	// Access configures access control; nil lets everybody do everything.
	Access *Access
	// NoExec disables running commands inside tasks.
	NoExec bool
	// Hosts are the names by which browsers may reach this scheduler without access control, in addition to addresses,
	// names without a dot, and the names of other schedulers.
	Hosts []string
	// Repositories follows Git repositories; nil if there are none.
	Repositories Repositories
	// Usage measures the resource usage of tasks; nil disables that.
	Usage *usage.Meter
	// Autoscaler scales services by their load; nil in tests.
	Autoscaler Autoscaler
	// PastUsage has the usage of jobs over time; nil means that none is recorded.
	PastUsage *rollup.Archive
	// Limits configures rate limits; the zero value has none.
	Limits Limits
	// IsUnconfirmed, if not nil, sets freshness.Verdict.Unconfirmed.
	IsUnconfirmed func() bool
	// InitCode is the code for creating the first token; "" disables that.
	InitCode string
	// Front, if not nil, wraps the API. Its handler receives every request, and passes the ones that it does not handle
	// to the API.
	Front func(api http.Handler) (http.Handler, error)
	// BasePath is the path of this scheduler's URL, such as /perigee; "" if there is none. Requests arrive without it.
	BasePath string
	// FailoverTimeout is how long a write waits for the next leader during a failover; 0 means 10 s.
	FailoverTimeout time.Duration
	// RunVariables returns the variables in which a job with these labels expects the resources that a run was started
	// with, besides Perigee's own. It may be nil.
	RunVariables func(labels map[string]string, own *api.RunResources) map[string]string
}

// Scheduler is the API's access to the scheduler. *engine.Engine implements it.
type Scheduler interface {
	// Do executes a write and returns once it is durable.
	Do(ctx context.Context, r core.Request) (core.Result, *engine.View, error)
	// View returns the latest durable state.
	View() *engine.View
	// WaitIndex waits until the view includes the journal entry at index.
	WaitIndex(ctx context.Context, index uint64) (*engine.View, error)
	// Follow follows the events after the given one, or new events if after is "".
	Follow(after string) (*engine.Follower, error)
	// Recent returns the events in memory that come after a journal entry.
	Recent(index uint64) []engine.Published
	// Standby reports whether another scheduler can take over from this one.
	Standby() bool
	// Leads reports whether this scheduler leads, and no other can.
	Leads() bool
	// Leader returns the address of the leading scheduler, or "" if unknown.
	Leader() string
	// AwaitLeader waits until a scheduler other than the one at address prev leads.
	AwaitLeader(ctx context.Context, prev string) error
	// Status returns this scheduler's role.
	Status() engine.Status
	// StepDown hands over to another scheduler.
	StepDown(ctx context.Context) error
	// Seen returns the newest journal entries that this scheduler knows of.
	Seen() []api.SeenEntry
	// AcceptJournal continues from the older journal that this scheduler refuses.
	AcceptJournal(ctx context.Context, actor string, audit *record.Audit) (api.AcceptedJournal, error)
}

// History provides records that have left the live state. Its errors are ctx's, an api.Invalid about the
// filter, or the reason why it cannot be read now.
type History interface {
	// Tasks, Runs, Deploys and ListEvents return the records that a filter selects, newest first, and the
	// cursor of the next page.
	Tasks(ctx context.Context, f api.HistoryFilter) ([]*record.Task, string, error)
	Runs(ctx context.Context, f api.HistoryFilter) ([]*record.Run, string, error)
	Deploys(ctx context.Context, f api.HistoryFilter) ([]*record.Deploy, string, error)
	ListEvents(ctx context.Context, f api.HistoryFilter) ([]engine.Published, string, error)
	// FindTask and the other Find methods return nil if there is no such record.
	FindTask(ctx context.Context, id string) (*record.Task, error)
	FindRun(ctx context.Context, job, id string) (*record.Run, error)
	FindDeploy(ctx context.Context, job string, number uint32) (*record.Deploy, error)
	FindEvent(ctx context.Context, id engine.EventID) (*engine.Published, error)
	// State returns the extent and condition of the history.
	State(ctx context.Context) api.HistoryState
}

// Webhooks delivers events. *webhook.Runner implements it.
type Webhooks interface {
	// CheckTarget returns why events may not be sent to a URL, or nil if they may. It does not resolve host
	// names.
	CheckTarget(format, url string) error
	// Deliveries returns the state of a webhook's deliveries, or false if this scheduler does not
	// deliver.
	Deliveries(ctx context.Context, id string) (api.WebhookDeliveries, bool)
	// Test sends a test event and returns the outcome.
	Test(ctx context.Context, w *record.Webhook, actor string) api.WebhookTest
}

// Repositories follows Git repositories. *repository.Runner implements it.
type Repositories interface {
	// List returns the repositories by name, without their jobs, and Get one with its jobs. Both are limited to the
	// jobs that the reader may see; a nil reader sees everything.
	List(v *engine.View, reader *access.Principal) []api.Repository
	Get(v *engine.View, name string, reader *access.Principal) (api.Repository, bool)
	// Sources returns the repositories that deploy a job, each with only that job.
	Sources(v *engine.View, job string, reader *access.Principal) []api.Repository
	// SecretUsers returns the fields of a stored secret that repositories use, by repository.
	SecretUsers(secret string) map[string][]string
	// Check checks a repository now, and waits until the check is done.
	Check(ctx context.Context, name string) error
	// Push schedules a check of a repository, if a push notification from its server is authentic.
	Push(name string, header http.Header, body io.Reader) error
}

// Autoscaler scales services by their load. *autoscale.Autoscaler implements it.
type Autoscaler interface {
	// Evaluation returns the latest evaluation of a service, or nil.
	Evaluation(job string) *api.AutoscaleEvaluation
	// CheckQuery runs the query of a spec with defaults, and returns why it could not scale the service, or "".
	CheckQuery(ctx context.Context, job string, spec *api.Autoscale) string
}

// Announcements provides the state of service announcements. Announces reports whether a service is announced. On the
// leader, Problem returns why the announcement of a job fails, or "".
type Announcements interface {
	Announces(*api.Spec) bool
	Problem(job string) string
}

// Read permissions if access.mode is token.
const (
	// ReadsOpen lets everybody read, except for files and logs of tasks.
	ReadsOpen = "open"
	// ReadsAuthenticated lets anyone with a role in any team read, with the same exception.
	ReadsAuthenticated = "authenticated"
	// ReadsTeam requires a role in the team and stage.
	ReadsTeam = "team"
)

// Access configures how callers are identified, and what anonymous callers may do.
type Access struct {
	// Reads is ReadsOpen, ReadsAuthenticated or ReadsTeam.
	Reads string
	// Proxies are trusted to report the address of their client.
	Proxies []netip.Prefix
	// OIDC identifies callers by an OpenID Connect issuer; nil disables that.
	OIDC Verifier
	// CLIClient is the client with which the command line signs in at that issuer; may be nil.
	CLIClient *api.LoginOIDC
	// InitCodeKnown means that the operator has set InitCode in the configuration, so it is not logged.
	InitCodeKnown bool
}

// Verifier identifies the owner of a JWT. Its errors wrap access.ErrExpired, access.ErrInvalid or
// access.ErrUnavailable.
type Verifier interface {
	Verify(ctx context.Context, jwt string) (p *access.Principal, expires time.Time, err error)
}

// Limits configures the rate limits of requests; 0 means no limit.
type Limits struct {
	// Requests is the number per second for one token, or for one subject of an issuer. Without access
	// control, it applies to each address.
	Requests int
	// Anonymous is the number per second from one address without a token.
	Anonymous int
	// Failures is the number of invalid tokens per minute that one address may present.
	Failures int
	// Now returns the current time; nil means time.Now.
	Now func() time.Time
}

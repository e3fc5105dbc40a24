package api

// Kind determines when a job's tasks run.
type Kind string

// The kinds of jobs.
const (
	KindService Kind = "service" // its instances are kept running
	KindCron    Kind = "cron"    // it runs on a schedule
	KindBatch   Kind = "batch"   // it runs on request, with parameters

	KindWorkflow Kind = "workflow" // its tasks run in dependency order, on a schedule or on request
)

// Spec is everything that defines a job. It never changes once it is deployed: a change
// is a new deploy.
type Spec struct {
	// Name of the job, as `team/stage/name`. Each part has up to 63 lower-case letters, digits and inner hyphens. A job
	// file with `stages` omits the stage.
	Job  string `json:"job" mask:"none" restart:"yes"`
	Kind Kind   `json:"kind" restart:"yes"` // when the job's tasks run

	// Container image that the task runs in, such as `registry.example.com/shop/checkout:1.4`. Each deploy pins the tag
	// to a digest. The image's `USER`, `WORKDIR`, `ENV` and `STOPSIGNAL` apply.
	Image string `json:"image,omitempty" otherwise:"docker,container" mask:"none" restart:"yes"`
	// Containerizer that runs the image. Without this, each agent uses the first of `images.containerizers` that can
	// run the job, and Docker comes first for a bridge network unless that setting is changed.
	Containerizer Containerizer `json:"containerizer,omitempty" restart:"yes"`
	// Files that are downloaded into the sandbox, in order, before anything runs.
	Artifacts []Artifact `json:"artifacts,omitempty" otherwise:"packages,uris" restart:"yes"`
	// Small files that are written after the artifacts, by path: relative to the sandbox, or absolute in an image. They
	// are part of the spec, and are stored unencrypted.
	Files map[string]ConfigFile `json:"files,omitempty" otherwise:"configs" restart:"yes"`
	// Commands that run in order before `command`, in every task. If one fails, the task fails.
	Setup []string `json:"setup,omitempty" mask:"text" restart:"yes"`
	// The main process: a line for `/bin/sh`. It is required unless the job has `image` or `entrypoint`, and replaces
	// the image's `ENTRYPOINT` and `CMD`. In requests and job files, a list stands for `entrypoint`.
	Command string `json:"command" otherwise:"cmd,cmdline,run" mask:"text" restart:"yes"`
	// The main process without a shell: a program and its first arguments, expanded like `args`. It replaces the
	// image's `ENTRYPOINT` and `CMD`.
	Entrypoint []string `json:"entrypoint,omitempty" mask:"text" restart:"yes"`
	// Arguments for `entrypoint`, or for the image's in place of its `CMD`. `$(NAME)` stands for the value of an
	// environment variable, and `$$` for `$`. An argument `$(NAME...)` becomes one argument for each word of the value.
	Args []string `json:"args,omitempty" mask:"text" restart:"yes"`
	// Working directory: absolute, or relative to the sandbox. By default it is the image's, or the sandbox. The word
	// `image` stands for the image's `WORKDIR`, or `/` if it has none.
	Workdir string `json:"workdir,omitempty" otherwise:"working_dir,cwd" mask:"none" restart:"yes"`
	// Whether PID 1 in the image is an init that forwards signals and reaps zombies, as with `docker run --init`.
	Init bool `json:"init,omitempty" restart:"yes"`
	// User that the task runs as. By default it is the image's user, or else the scheduler's default. In an image, it
	// is one of the image's users or an ID, optionally with a group: `app:app`.
	User string `json:"user,omitempty" mask:"none" restart:"yes"`
	// Environment variables. Names may have `.` and `-`, but a shell may drop those. `PORT_…`, `PARAM_…`, `PERIGEE_…`
	// and `MESOS_SANDBOX` are reserved.
	Env map[string]string `json:"env,omitempty" otherwise:"vars" mask:"value" restart:"yes"`
	// Environment variables with placeholders, which are filled in for each task: `{PORT0: $(PORT_HTTP)}`. They need no
	// shell, and may replace `PORT` and `PORT_…`.
	EnvTemplates map[string]string `json:"env_templates,omitempty" mask:"value" restart:"yes"`
	// References to secrets, by the name of the environment variable or file that receives the value.
	Secrets map[string]Secret `json:"secrets,omitempty" restart:"yes"`
	// Short-lived tokens that prove to clouds, Vault and Perigee's API which job the task belongs to.
	Identity *Identity `json:"identity,omitempty" otherwise:"service_account,iam_role" restart:"yes"`
	// Persistent volumes. With an image, also directories of the agent and scratch space. Persistent volumes rule out
	// `per_agent`, blue-green deploys, `update.surge`, `auto_memory` and overlapping runs.
	Volumes   []Volume  `json:"volumes,omitempty" otherwise:"mounts" restart:"yes"`
	Resources Resources `json:"resources" otherwise:"cpu" restart:"yes"` // resources of one task, not counting its executor
	// Sizes the memory of each run from the peak usage of the last six like it, ignoring one high outlier unless that
	// is the latest. `resources.memory: auto` turns this on with 1GiB for the first run, or with
	// `resources.max.memory` if that is less; with this section, an amount there applies to the first run.
	AutoMemory *AutoMemory `json:"auto_memory,omitempty" restart:"yes"`
	// Names of ports, in lower case. Each gets a free port of the agent: the task finds the port `http` in
	// `$PORT_HTTP`. In requests and job files, a map such as `{http: 80, dns: 53/udp}` also sets `port_mappings`.
	Ports []string `json:"ports,omitempty" mask:"none" restart:"yes"`
	// Container ports, fixed ports of the agent, and protocols, by the names in `ports`.
	PortMappings map[string]PortMapping `json:"port_mappings,omitempty" restart:"yes"`
	// Network of the task's processes. By default it is `bridge` if there is a container port or `network_name`, and
	// otherwise `host`.
	Network Network `json:"network,omitempty" otherwise:"network_mode,net" restart:"yes"`
	// Docker or CNI network that a task in an image joins, in place of the default bridge. It must exist on the agents,
	// and be allowed in `images.networks`.
	NetworkName string `json:"network_name,omitempty" otherwise:"networks" mask:"none" restart:"yes"`
	// Host name in the image; by default the container's in a bridge network, and else the agent's.
	Hostname string `json:"hostname,omitempty" mask:"none" restart:"yes"`
	DNS      *DNS   `json:"dns,omitempty" restart:"yes"` // name resolution in the image
	// IP addresses that are added to the image's /etc/hosts, by host name.
	ExtraHosts map[string]string `json:"extra_hosts,omitempty" otherwise:"add_host" mask:"none" restart:"yes"`
	// Whether the image's files are read-only. The sandbox, `/tmp`, `/dev/shm`, `volumes` and the image's `VOLUME`
	// paths stay writable.
	ReadOnlyRoot bool `json:"read_only_root,omitempty" otherwise:"read_only,readonly_rootfs" restart:"yes"`
	// Size of `/dev/shm` in an image. Its files, including secret files, count toward `resources.memory`.
	ShmSize Bytes `json:"shm_size,omitempty" restart:"yes"`
	// Resource limits of the task's processes, such as `{nofile: 65536}`. The names are `as`, `core`, `cpu`, `data`,
	// `fsize`, `locks`, `memlock`, `msgqueue`, `nofile`, `nproc`, `sigpending` and `stack`. `nproc` counts all
	// processes of the user on the agent, and `core` does not apply to a job with secrets.
	Ulimits map[string]Ulimit `json:"ulimits,omitempty" otherwise:"rlimits" restart:"yes"`
	// Additional Linux capabilities of root in an image, such as `NET_RAW`. Those beyond the default set must be
	// allowed in `images.privileges`.
	Capabilities []string `json:"capabilities,omitempty" otherwise:"cap_add" mask:"none" restart:"yes"`
	// Default capabilities that a task in an image does not get, or `ALL`. Those in `capabilities` are kept.
	DropCapabilities []string `json:"drop_capabilities,omitempty" otherwise:"cap_drop" mask:"none" restart:"yes"`
	// Devices of the agent for a task in an image, such as `/dev/fuse`. They need Docker, and must be allowed in
	// `images.privileges`.
	Devices []string `json:"devices,omitempty" mask:"none" restart:"yes"`
	// Whether the container has all capabilities and devices, and no seccomp filter. This needs Docker, and must be
	// allowed in `images.privileges`.
	Privileged bool `json:"privileged,omitempty" restart:"yes"`
	// Processes that run beside the main one, with the same sandbox and ports. They start before it, in order, and stop
	// after it, in reverse order.
	Sidecars []Sidecar `json:"sidecars,omitempty" otherwise:"processes,init_containers" restart:"yes"`
	// Hooks: commands that run in order when the main process has ended, whatever its outcome. At the top level of a
	// workflow, the upstream jobs that it waits for.
	After []Hook `json:"after,omitempty" otherwise:"hooks,finally,post" restart:"yes"`

	// How many instances to keep running; 1 by default. `perigee scale` changes this without a deploy.
	Instances *int `json:"instances,omitempty" otherwise:"replicas,count" restart:"no"`
	// Scales the service by its CPU usage or a Prometheus query, in place of `instances`. Deploys and rollbacks keep
	// the current number. This rules out `per_agent` and persistent volumes.
	Autoscale *Autoscale `json:"autoscale,omitempty" otherwise:"autoscaling,scaling,hpa" restart:"no"`
	// Whether the service has one instance on each agent that meets its `constraints` and can run its image. This rules
	// out `instances`, the other placement fields, `availability`, `unreachable.never` and blue-green deploys. Old
	// tasks stop before new ones start, unless `update.surge` is set.
	PerAgent bool `json:"per_agent,omitempty" otherwise:"daemon,daemonset,global,system" restart:"yes"`
	// Tasks with a higher priority are placed first, and get the slots of a pool first; 0 by default.
	Priority int `json:"priority,omitempty" restart:"yes"`
	// The health check, which fails a task that does not pass it. Give exactly one of `http`, `tcp`, `grpc`, `command`
	// and `image`.
	Health *Health `json:"health,omitempty" otherwise:"check,checks,livenessprobe" restart:"yes"`
	// When an instance gets traffic. One of `http`, `tcp`, `grpc`, `command` and `image` adds a readiness check: while
	// that fails, the instance gets no traffic, but is not restarted.
	Ready *Ready `json:"ready,omitempty" otherwise:"readiness,readinessprobe" restart:"yes"`
	// Backoff before a failed instance restarts or a failed run is retried. If a cron job, batch job or workflow task
	// sets it, each retry waits, however long the attempt took.
	Restart *Restart `json:"restart,omitempty" restart:"yes"`
	// How a task is stopped. It leaves the endpoints, gets the `http` request and the signal after `drain`, and is
	// killed after `grace`.
	Stop     *Stop     `json:"stop,omitempty" restart:"yes"`
	Update   *Update   `json:"update,omitempty" restart:"no"`   // how a deploy replaces a service's instances
	Announce *Announce `json:"announce,omitempty" restart:"no"` // where ready instances of a service are announced
	Balancer *Balancer `json:"balancer,omitempty" restart:"no"` // load balancer that instances are registered with
	Metrics  *Metrics  `json:"metrics,omitempty" restart:"no"`  // where tasks serve metrics
	// How many instances keep serving when agents are drained, when instances are moved, and during deploys. By
	// default, all but `update.max_unavailable` do.
	Availability *Availability `json:"availability,omitempty" restart:"no"`
	Logs         *Logs         `json:"logs,omitempty" restart:"yes"` // how much output is kept
	// Files that are uploaded when a task has ended, successful or not, as paths or glob patterns in the sandbox. A
	// directory stands for all files below it. Patterns may have `*`, `?`, `**`, `[a-z]`, `[!a-z]` and `{a,b}`, and `\`
	// escapes a character. A leading `!` excludes files, and the last entry that matches decides. Unchanged artifacts
	// are never uploaded, and `tmp` only if a pattern begins with it. Symbolic links are followed only to files in the
	// sandbox.
	Outputs []string `json:"outputs,omitempty" otherwise:"results,collect" mask:"none" restart:"yes"`

	// Conditions on an agent's attributes and its `host`, such as `rack = r1`. An agent must meet all of them.
	Constraints []string `json:"constraints,omitempty" mask:"none" restart:"yes"`
	// Whether the job runs only on agents that an operator has dedicated to it. A constraint that selects such agents
	// by their host or attribute also lets it run there.
	Dedicated bool `json:"dedicated,omitempty" otherwise:"tolerations,node_pool" restart:"yes"`
	// A Mesos role that the scheduler's `mesos.roles` lists for this job, such as `slave_public`. The job runs only on
	// agents with a reservation for that role.
	MesosRole string `json:"mesos_role,omitempty" otherwise:"role,required_role" mask:"none" restart:"yes"`
	// Soft constraints. Agents that meet more of them are preferred, and earlier ones break ties. `spread` takes
	// precedence, and running tasks do not move.
	Prefer []string `json:"prefer,omitempty" mask:"none" restart:"yes"`
	// Maximum number of the job's tasks for each value of an attribute: `{host: 1, rack: 2}`.
	Limits map[string]int `json:"limits,omitempty" restart:"yes"`
	// Attribute over whose values instances are spread evenly, or up to four, the most important first: `region, rack,
	// host`. Agents without the attribute get no tasks of the job.
	Spread string `json:"spread,omitempty" joined:", " mask:"none" restart:"yes"`
	// Maps a constraint to the minimum number or percentage of instances on agents that meet it: `{"spot != true":
	// 70%}`. If those agents are full, instances wait. If too few are left there, others move one at a time.
	MinShare map[string]Portion `json:"min_share,omitempty" restart:"yes"`
	// Affinity: maps jobs to an agent attribute, as in `{web/prod/cache: host}`. Tasks start only where it has the same
	// value as for a task of that job, so they wait until there is one. Names may have `*`, or be the job's own. Adding
	// an entry requires the viewer role for the jobs that it can match.
	Near map[string]string `json:"near,omitempty" mask:"none" restart:"yes"`
	// Anti-affinity: like `near`, but tasks never start there. The other job's tasks also avoid this job's, so adding
	// an entry requires the deployer role for the jobs that it can match.
	Apart map[string]string `json:"apart,omitempty" mask:"none" restart:"yes"`
	// what happens to tasks whose agent is unreachable
	Unreachable *Unreachable `json:"unreachable,omitempty" restart:"yes"`

	// Tasks of a workflow, by name.
	Tasks map[string]*WorkflowTask `json:"tasks,omitempty" otherwise:"steps,dag,operators" restart:"yes"`
	// What a rerun or a mark does with results that it needs, if a task with `when: ended` has run after them: `keep`
	// them, or `repeat` their tasks. By default it is rejected until the request chooses.
	AfterCleanup AfterCleanup `json:"after_cleanup,omitempty" restart:"yes"`
	// Jobs of other teams that may wait for this one, or list its endpoints in a file, such as `growth/prod/*`. A job
	// of the same team needs no entry if its deployer may view this job.
	Dependents []string  `json:"dependents,omitempty" mask:"none" restart:"no"`
	Schedule   *Schedule `json:"schedule,omitempty" restart:"yes"` // when a cron job or workflow runs
	// Parameters of a run, by name. The task gets `dry-run` as `$PARAM_DRY_RUN`.
	Parameters map[string]Parameter `json:"parameters,omitempty" restart:"yes"`
	// How many failures of a run are retried; 0 by default. Failures that the cluster causes do not count.
	Retries int `json:"retries,omitempty" restart:"yes"`
	// How long an attempt may take before it fails, including its downloads, but not its hooks. In a workflow, it
	// limits the whole run. Unlimited by default.
	Timeout Duration `json:"timeout,omitempty" restart:"yes"`
	// How many runs may be launched at a time. The others wait, preempt nothing, and do not count as demand in `perigee
	// queue`. The newest deploy's limit applies to all runs, but stops none. Unlimited by default.
	MaxRunning int `json:"max_running,omitempty" restart:"yes"`
	// Whether a run may reuse the container of an earlier run of the same deploy, which makes it start sooner.
	Isolation Isolation `json:"isolation,omitempty" restart:"yes"`

	// names or addresses of the people to contact about the job
	Owners []string `json:"owners,omitempty" mask:"none" restart:"no"`
	// Your own labels. Searches and service discovery select jobs by them, and a service's Mesos tasks and Docker
	// containers carry them. Those that route traffic, such as `marathon.id` and `traefik.…`, take effect only if
	// `marathon.apps` allows it.
	Labels map[string]string `json:"labels,omitempty" mask:"none" restart:"yes"`
}

// Artifact is a file that a task needs.
type Artifact struct {
	// Where the file is: `http://`, `https://`, `s3://bucket/key` below a prefix that is granted to the team, or
	// `file://` with an absolute path on the agent. In a job file,
	// `file://./` and `file://../` are relative to that file, and so work only if the agent is the same machine.
	URI string `json:"uri" mask:"url"`
	// SHA-256 of the file, as `sha256sum` prints it. Nothing runs unless it matches. It is required except for
	// `file://`.
	SHA256 string `json:"sha256,omitempty" mask:"none"`
	// URL of the file's signature, by minisign or cosign, if the schedulers verify signatures. By default it is `uri`
	// with `.minisig`, `.sigstore.json` or `.sig`.
	Signature string `json:"signature,omitempty" mask:"url"`
	// Name of the file in the sandbox; by default the last segment of `uri`.
	Name string `json:"name,omitempty" mask:"none"`
	// Whether to unpack the file. By default, `.tar.gz`, `.tgz`, `.tar` and `.zip` files are unpacked.
	Unpack *bool `json:"unpack,omitempty"`
	// Whether to make the file executable. By default it is, unless it is unpacked.
	Executable *bool `json:"executable,omitempty"`
	// Whether the job's artifacts are copied into the sandbox, or mounted from the agent's cache, which is faster but
	// restricts the sandbox. By default they are copied. One artifact decides for all, and `true` wins.
	Copy *bool `json:"copy,omitempty"`
}

// Resources are amounts of CPU, memory and disk.
type Resources struct {
	// CPU cores, in steps of 0.001.
	CPUs float64 `json:"cpus" otherwise:"cpu"`
	// Memory. A task that uses more is killed. For runs, `auto` turns on `auto_memory`.
	Memory Bytes `json:"memory" otherwise:"ram"`
	Disk   Bytes `json:"disk,omitempty"` // disk space of the sandbox
	// Whole GPUs. The scheduler needs `mesos.gpus`. Tasks without GPUs go to GPU agents only if no other agent has
	// capacity.
	GPUs int `json:"gpus,omitempty"`
	// The most that a run may request in place of the other amounts, as with `perigee run --cpus`. Only the job's own
	// `resources` have it, not those of sidecars and hooks.
	Max MaxResources `json:"max,omitzero"`
}

// Health is how a task is checked, for as long as it runs. Exactly one of `http`, `tcp`, `grpc`,
// `command` and `image` is given.
type Health struct {
	// Checks with a GET request, which passes with a status of 200 to 399.
	HTTP *HTTPCheck `json:"http,omitempty"`
	// Checks by opening a TCP connection.
	TCP *TCPCheck `json:"tcp,omitempty"`
	// Checks with `grpc.health.v1.Health/Check`, which passes with `SERVING`.
	GRPC *GRPCCheck `json:"grpc,omitempty"`
	// Checks with a command, which runs as the task's user, and passes with exit status 0. A string stands for
	// `command`, and a list for `args`.
	Command *CommandCheck `json:"command,omitempty"`
	// Whether to use the image's `HEALTHCHECK`, whose timing replaces the defaults. `startup` is then its start period
	// plus `failures` × (`interval` + `timeout`).
	Image bool `json:"image,omitempty"`

	// Pause between the end of one check and the start of the next; 5s by default.
	Interval Duration `json:"interval,omitempty"`
	Timeout  Duration `json:"timeout,omitempty"` // how long one check may take; 5s by default
	// How long checks may fail after the task starts; 1m by default. The first success ends this period, and the task
	// fails without one.
	Startup Duration `json:"startup,omitempty"`
	// How many failures in a row end the task after startup; 3 by default.
	Failures int `json:"failures,omitempty"`
}

// HTTPCheck is a GET request, which succeeds with a status of 200 to 399.
type HTTPCheck struct {
	// One of `ports`, or a number. A number is not published. In the host's network, tasks that check the same number
	// never share an agent, even if they belong to different jobs.
	Port string `json:"port" mask:"none"`
	Path string `json:"path,omitempty" mask:"text"` // path of the request; /healthz by default
	// `http` or `https`; http by default. Certificates are not verified.
	Scheme string `json:"scheme,omitempty" mask:"none"`
	// Headers of the request. With HTTPS, `Host` is also the TLS server name.
	Headers map[string]string `json:"headers,omitempty" mask:"value"`
	// HTTP statuses that end the task immediately, even during startup
	FailAtOnce []int `json:"fail_at_once,omitempty"`
}

// TCPCheck is a TCP connection, which succeeds if the task accepts it.
type TCPCheck struct {
	Port string `json:"port" mask:"none"` // name of one of the spec's ports, or a port number
}

// GRPCCheck is a call of grpc.health.v1.Health/Check, which succeeds with the status SERVING.
type GRPCCheck struct {
	Port    string `json:"port" mask:"none"`              // name of one of the spec's ports, or a port number
	Service string `json:"service,omitempty" mask:"none"` // service to ask about; by default the whole server
	TLS     bool   `json:"tls,omitempty"`                 // connect with TLS, without verifying the certificate
}

// CommandCheck is a command, which succeeds if it exits with 0. It runs in the sandbox, as
// the task's user.
type CommandCheck struct {
	Command string `json:"command" mask:"text"` // a line for /bin/sh
	// In place of `command`, a program and its arguments, expanded like the job's `args`. They need no shell.
	Args []string `json:"args,omitempty" mask:"text"`
}

// Restart is the delay before a failed instance restarts, or a failed run is retried.
type Restart struct {
	// Delay after the first failure; 1s by default. It doubles with each further one.
	Min Duration `json:"min,omitempty"`
	Max Duration `json:"max,omitempty"` // maximum delay; 5m by default
	// After a task has run for this long, the delay starts over at `min`. By default it is 5m for services, and never
	// for runs.
	Reset Duration `json:"reset,omitempty"`
}

// Stop is how a task is stopped. The task leaves the endpoints. After `drain` it gets the
// request of `http` and SIGTERM, and after `grace` SIGKILL.
type Stop struct {
	// Time between leaving the endpoints and the first signal, for clients to notice. By default it is 15s for a task
	// with a port that is not `private`, except for a kill, a pause, preemption, a drain's deadline, and where the next
	// task can start only afterwards. A value that is set applies to all stops.
	Drain *Duration `json:"drain,omitempty"`
	// A POST request that the task gets before the signal. It may take 5s.
	HTTP *HTTPCall `json:"http,omitempty"`
	// Time between the signal and SIGKILL; 10s by default.
	Grace *Duration `json:"grace,omitempty"`
	// Signal for the main process: SIGTERM, SIGINT, SIGQUIT, SIGHUP, SIGUSR1, SIGUSR2, SIGWINCH, SIGPWR or SIGKILL. By
	// default it is the image's `STOPSIGNAL`, or else SIGTERM.
	Signal string `json:"signal,omitempty" mask:"none"`
}

// HTTPCall is a POST request to the task. It may take 5 seconds.
type HTTPCall struct {
	Port string `json:"port" mask:"none"` // name of one of the spec's ports
	Path string `json:"path" mask:"text"` // path of the request; it begins with /
}

// Availability is how many instances of a service keep serving during planned disruptions. Instances that are
// unavailable for another reason, such as a crash, count as well.
type Availability struct {
	// How many instances keep serving: a number or percentage. Instances that are down for other reasons count as
	// unavailable.
	Min Portion `json:"min"`
}

// Logs are the bounds of a task's output: stdout and stderr each have `keep` files of up
// to `size`.
type Logs struct {
	Size Bytes `json:"size,omitempty"` // size at which a file is rotated; 16MiB by default
	// How many files of each stream are kept, including the current one; 4 by default.
	Keep int `json:"keep,omitempty"`
}

// Unreachable is what happens to a task whose agent is unreachable.
type Unreachable struct {
	// Keep the task until its agent returns or is known to be gone.
	Never bool `json:"never,omitempty"`
	// How long the agent may be unreachable before the task is replaced; by default as the
	// scheduler is configured, 5m unless changed.
	ReplaceAfter Duration `json:"replace_after,omitempty"`
}

// Isolation is whether consecutive runs share a container.
type Isolation string

// The isolation modes of runs.
const (
	IsolationReuse  Isolation = "reuse"  // a warm container is reused, with a clean copy of the image (the default)
	IsolationFresh  Isolation = "fresh"  // each run has a new container
	IsolationShared Isolation = "shared" // like reuse, but a run may see the changes of earlier ones to the image
)

// Overlap is what a cron does when a run is due while another is in progress.
type Overlap string

// The overlap policies.
const (
	OverlapForbid  Overlap = "forbid"  // the new run is skipped, which is recorded (the default)
	OverlapReplace Overlap = "replace" // the running one is killed, then the new one starts
	OverlapAllow   Overlap = "allow"   // both run, up to `max_runs`
	OverlapQueue   Overlap = "queue"   // the new run waits
)

// Missed is what a scheduled job does about runs that did not start in time.
type Missed string

// The missed-run policies.
const (
	MissedSkip Missed = "skip" // they are recorded as missed
	MissedOnce Missed = "once" // the latest is run
	MissedAll  Missed = "all"  // all are run, but no more than the latest `max_missed`
)

// Schedule is when a cron job runs.
type Schedule struct {
	// Minute, hour, day of month, month and day of week; or `@hourly`, `@daily`, `@weekly`, `@monthly`, `@yearly` or
	// `@every 10m`. `L` is the last day of the month.
	Cron string `json:"cron" mask:"none"`
	// IANA time zone, such as Europe/Berlin; UTC by default. A time that a daylight-saving change skips or repeats runs
	// exactly once.
	Zone string `json:"zone,omitempty" otherwise:"timezone,tz" mask:"none"`
	// What happens when a run is due while another is active; forbid by default. For workflows, the default is `queue`.
	Overlap Overlap `json:"overlap,omitempty"`
	// What happens to runs that were due while there was no leader or no Mesos master, between a backup and its
	// restore, or while a workflow was paused. If it is not set, an outage is followed by `once` for a cron job and
	// `all` for a workflow, and a pause or a restore by `skip`.
	Missed Missed `json:"missed,omitempty"`
	// How late a run may be started before it counts as missed; 1m by default. If you set it, `missed` defaults to
	// `skip`.
	Deadline Duration `json:"deadline,omitempty"`
	// How many runs may be active with `overlap: allow`, or wait with `queue`; 10 by default. For workflows, the
	// default is 100.
	MaxRuns int `json:"max_runs,omitempty"`
	// How many runs `missed: all` catches up on; 10 by default.
	MaxMissed int `json:"max_missed,omitempty"`
	// How soon after it was due a run must have succeeded. Otherwise, the event `run.late` triggers notifications. One
	// event covers all runs until the next success.
	SucceedWithin Duration `json:"succeed_within,omitempty"`
}

// ParameterType is the type of a parameter.
type ParameterType string

// The types of parameters.
const (
	ParameterString ParameterType = "string" // any text
	ParameterInt    ParameterType = "int"    // a whole number
	ParameterFloat  ParameterType = "float"  // a number
	ParameterBool   ParameterType = "bool"   // true or false
)

// Parameter of a run. The task finds it in its environment under its name in
// capitals, "-" as "_", after PARAM_.
type Parameter struct {
	Type ParameterType `json:"type,omitempty"` // type of the value; string by default
	// Value for runs that give none. Without it, every run must give a value, so a job with a schedule needs it.
	Default *string `json:"default,omitempty" mask:"value"`
	// Allowed values. Without this list, any value is allowed.
	Values      []string `json:"values,omitempty" mask:"value"`
	Description string   `json:"description,omitempty" mask:"none"` // description for people
}

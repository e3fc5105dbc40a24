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
	Job  string `json:"job" mask:"none" restart:"yes"` // name of the job, as team/stage/name: payments/prod/checkout
	Kind Kind   `json:"kind" restart:"yes"`            // when the job's tasks run

	// Container image that the task runs in, such as registry.example.com/shop/checkout:4f2a91c. Each deploy is pinned
	// to the image that the tag resolved to.
	Image string `json:"image,omitempty" otherwise:"docker,container" mask:"none" restart:"yes"`
	// Containerizer that runs the image; by default each agent uses one that can run the job.
	Containerizer Containerizer `json:"containerizer,omitempty" restart:"yes"`
	// Files that are fetched into the sandbox, in order, before anything runs.
	Artifacts []Artifact `json:"artifacts,omitempty" otherwise:"packages,uris" restart:"yes"`
	// Small files that are written after the artifacts, by path: relative to the sandbox, or absolute in an image.
	Files map[string]ConfigFile `json:"files,omitempty" otherwise:"configs" restart:"yes"`
	// Commands that run in order before `command`; if one fails, the task fails.
	Setup []string `json:"setup,omitempty" mask:"text" restart:"yes"`
	// The main process: a line for /bin/sh, run with exec. If it is empty or missing, an image's own command runs. In
	// requests and job files, a list stands for `entrypoint`.
	Command string `json:"command" otherwise:"cmd,cmdline,run" mask:"text" restart:"yes"`
	// The main process without a shell: a program and its first arguments, expanded like `args`. It replaces the
	// image's ENTRYPOINT and CMD.
	Entrypoint []string `json:"entrypoint,omitempty" mask:"text" restart:"yes"`
	// Arguments for the entrypoint, in place of the image's CMD. $(NAME) stands for the value of an
	// environment variable, and $$ for $.
	Args []string `json:"args,omitempty" mask:"text" restart:"yes"`
	// Working directory: absolute, or relative to the sandbox. By default it is the image's, or the sandbox. The word
	// image stands for the image's WORKDIR, or / if it has none.
	Workdir string `json:"workdir,omitempty" otherwise:"working_dir,cwd" mask:"none" restart:"yes"`
	// Whether PID 1 in the image is an init that forwards signals and reaps zombies, as with `docker run --init`.
	Init bool `json:"init,omitempty" restart:"yes"`
	// User that the task runs as; by default the one that the scheduler is configured with, or that of the
	// image. In an image it is one of the image's users, or an ID, perhaps with a group: app:app.
	User string `json:"user,omitempty" mask:"none" restart:"yes"`
	// Environment variables of the task, in addition to those that Perigee sets.
	Env map[string]string `json:"env,omitempty" otherwise:"vars" mask:"value" restart:"yes"`
	// Environment variables that are filled in for each task, like files with `template`: {PORT0: $(PORT_HTTP)}. They
	// may replace PORT and PORT_<NAME>.
	EnvTemplates map[string]string `json:"env_templates,omitempty" mask:"value" restart:"yes"`
	// Passwords, keys and other secrets, by the name of the variable or file in which the task finds them. The job
	// names the source of each value, and never contains it.
	Secrets map[string]Secret `json:"secrets,omitempty" restart:"yes"`
	// Short-lived tokens that prove to clouds, Vault and Perigee's API which job the task belongs to.
	Identity *Identity `json:"identity,omitempty" otherwise:"service_account,iam_role" restart:"yes"`
	// Directories of the agent, and scratch space, for a task in an image.
	Volumes   []Volume  `json:"volumes,omitempty" otherwise:"mounts" restart:"yes"`
	Resources Resources `json:"resources" restart:"yes"` // resources of one task, not counting its executor
	// How much memory a run gets, based on the usage of earlier runs. With resources.memory: auto, the whole section is
	// optional; an amount there applies to runs without predecessors.
	AutoMemory *AutoMemory `json:"auto_memory,omitempty" restart:"yes"`
	// Names of ports. Each gets a port of the agent, which the task finds in PORT_<NAME>. In requests and job files, a
	// map such as {http: 80} sets both the names and `port_mappings`.
	Ports []string `json:"ports,omitempty" mask:"none" restart:"yes"`
	// Container ports, fixed ports of the agent, and protocols, by the names in `ports`.
	PortMappings map[string]PortMapping `json:"port_mappings,omitempty" restart:"yes"`
	// Network of the task's processes; by default bridge if there is a container port, and else host.
	Network Network `json:"network,omitempty" otherwise:"network_mode,net" restart:"yes"`
	// Host name in the image; by default the container's in a bridge network, and else the agent's.
	Hostname string `json:"hostname,omitempty" mask:"none" restart:"yes"`
	DNS      *DNS   `json:"dns,omitempty" restart:"yes"` // name resolution in the image
	// IP addresses that are added to the image's /etc/hosts, by host name.
	ExtraHosts map[string]string `json:"extra_hosts,omitempty" otherwise:"add_host" mask:"none" restart:"yes"`
	// Whether the image's files are read-only. The sandbox, /tmp and volumes stay writable.
	ReadOnlyRoot bool `json:"read_only_root,omitempty" otherwise:"read_only,readonly_rootfs" restart:"yes"`
	// Size of /dev/shm in an image. Its files count toward resources.memory.
	ShmSize Bytes `json:"shm_size,omitempty" restart:"yes"`
	// Resource limits of the task's processes, by name: {nofile: 65536}.
	Ulimits map[string]Ulimit `json:"ulimits,omitempty" otherwise:"rlimits" restart:"yes"`
	// Additional Linux capabilities of root in an image, such as NET_RAW. An operator must allow those that are not
	// among the defaults.
	Capabilities []string `json:"capabilities,omitempty" otherwise:"cap_add" mask:"none" restart:"yes"`
	// Default capabilities that a task in an image does not get, or ALL. Those in `capabilities` are kept.
	DropCapabilities []string `json:"drop_capabilities,omitempty" otherwise:"cap_drop" mask:"none" restart:"yes"`
	// Devices of the agent for a task in an image, such as /dev/fuse. An operator must allow them.
	Devices []string `json:"devices,omitempty" mask:"none" restart:"yes"`
	// Whether the container has all capabilities and devices. An operator must allow it.
	Privileged bool `json:"privileged,omitempty" restart:"yes"`
	// Processes that run alongside the main one. They start before it, in order, and stop after it.
	Sidecars []Sidecar `json:"sidecars,omitempty" otherwise:"processes,init_containers" restart:"yes"`
	// Commands that run in order when the main process has ended, whatever its outcome. For a workflow, the jobs that
	// it waits for.
	After []Hook `json:"after,omitempty" otherwise:"hooks,finally,post" restart:"yes"`

	// how many instances a service keeps running; 1 by default
	Instances *int `json:"instances,omitempty" otherwise:"replicas,count" restart:"no"`
	// Whether a service has one instance on each agent that meets its constraints, in place of `instances`.
	PerAgent bool `json:"per_agent,omitempty" otherwise:"daemon,daemonset,global,system" restart:"yes"`
	// Priority from -1000 to 1000; higher is placed first; 0 by default.
	Priority int `json:"priority,omitempty" restart:"yes"`
	// how the task's health is checked, for as long as it runs
	Health *Health `json:"health,omitempty" otherwise:"check,checks,livenessprobe" restart:"yes"`
	// when an instance gets traffic
	Ready *Ready `json:"ready,omitempty" otherwise:"readiness,readinessprobe" restart:"yes"`
	// Delay before a failed instance restarts.
	Restart  *Restart  `json:"restart,omitempty" restart:"yes"`
	Stop     *Stop     `json:"stop,omitempty" restart:"yes"`    // how a task is stopped
	Update   *Update   `json:"update,omitempty" restart:"no"`   // how a deploy replaces a service's instances
	Announce *Announce `json:"announce,omitempty" restart:"no"` // where ready instances of a service are announced
	Balancer *Balancer `json:"balancer,omitempty" restart:"no"` // load balancer that instances are registered with
	Metrics  *Metrics  `json:"metrics,omitempty" restart:"no"`  // where tasks serve metrics
	// How many instances of a service keep serving when agents are drained, when instances are
	// moved, and during deploys.
	Availability *Availability `json:"availability,omitempty" restart:"no"`
	Logs         *Logs         `json:"logs,omitempty" restart:"yes"` // how much output is kept
	// Files that are uploaded when a task has ended, successful or not, as paths or patterns in the sandbox:
	// junit.xml, shots/**, videos/*.mp4.
	Outputs []string `json:"outputs,omitempty" otherwise:"results,collect" mask:"none" restart:"yes"`

	// Conditions on the attributes of agents, all of which must hold, such as rack=r1.
	Constraints []string `json:"constraints,omitempty" mask:"none" restart:"yes"`
	// Conditions on agents, written like constraints. Agents that meet more of them are preferred; earlier conditions
	// break ties.
	Prefer []string `json:"prefer,omitempty" mask:"none" restart:"yes"`
	// How many tasks of the job may run per value of an attribute: {host: 1, rack: 2}.
	Limits map[string]int `json:"limits,omitempty" restart:"yes"`
	// Attributes of agents across whose values instances are spread evenly: rack; or several,
	// of which the first matters most: region, rack.
	Spread string `json:"spread,omitempty" joined:", " mask:"none" restart:"yes"`
	// Conditions on agents, each with the minimum number of a service's instances that run where it holds: {"spot !=
	// true": 70%}.
	MinShare map[string]Portion `json:"min_share,omitempty" restart:"yes"`
	// Jobs that this one runs near, by name: only where one of their tasks has the same value of an
	// attribute of agents: {web/prod/cache: host}. A name may be a pattern: web/prod/*.
	Near map[string]string `json:"near,omitempty" mask:"none" restart:"yes"`
	// Jobs that this one runs apart from, by name: never where one of their tasks has the same value of an attribute of
	// agents: {batch/prod/crunch: rack}. Their tasks avoid this job's tasks too.
	Apart map[string]string `json:"apart,omitempty" mask:"none" restart:"yes"`
	// what happens to tasks whose agent is unreachable
	Unreachable *Unreachable `json:"unreachable,omitempty" restart:"yes"`

	// Tasks of a workflow, by name.
	Tasks map[string]*WorkflowTask `json:"tasks,omitempty" otherwise:"steps,dag,operators" restart:"yes"`
	// Jobs of other teams whose workflows may wait for this one, such as growth/prod/*. Those of its own team always
	// may.
	Dependents []string  `json:"dependents,omitempty" mask:"none" restart:"yes"`
	Schedule   *Schedule `json:"schedule,omitempty" restart:"yes"` // when a cron job or workflow runs
	// parameters of the runs of a batch or cron job or workflow, by name
	Parameters map[string]Parameter `json:"parameters,omitempty" restart:"yes"`
	// how many failures of a run are retried
	Retries int `json:"retries,omitempty" restart:"yes"`
	// How long an attempt of a run may take, including the time to fetch artifacts, before it
	// fails; unlimited by default.
	Timeout Duration `json:"timeout,omitempty" restart:"yes"`
	// How many runs of a batch job may be launched at a time; the others wait. Unlimited by default.
	MaxRunning int `json:"max_running,omitempty" restart:"yes"`
	// Whether each run of a cron or batch job has a container of its own.
	Isolation Isolation `json:"isolation,omitempty" restart:"yes"`

	// names or addresses of the people to contact about the job
	Owners []string `json:"owners,omitempty" mask:"none" restart:"no"`
	// your own labels, which Perigee does not interpret
	Labels map[string]string `json:"labels,omitempty" mask:"none" restart:"yes"`
}

// Artifact is a file that a task needs.
type Artifact struct {
	// Where the file is: http://, https:// or file:// with an absolute path on the agent.
	URI string `json:"uri" mask:"url"`
	// Checksum of the file, 64 hexadecimal digits. Nothing runs unless it matches. Required
	// except for file://.
	SHA256 string `json:"sha256,omitempty" mask:"none"`
	// URL of the file's signature, by minisign or cosign; by default `uri` with .minisig, .sigstore.json or
	// .sig.
	Signature string `json:"signature,omitempty" mask:"url"`
	// Name of the file in the sandbox; by default the last segment of `uri`.
	Name string `json:"name,omitempty" mask:"none"`
	// Unpack the archive; by default true for .tar.gz, .tgz, .tar and .zip.
	Unpack *bool `json:"unpack,omitempty"`
	// Make the file executable; by default true unless it is unpacked.
	Executable *bool `json:"executable,omitempty"`
}

// Resources are amounts of CPU, memory and disk.
type Resources struct {
	CPUs   float64 `json:"cpus"`                   // CPU cores; 0.5 is half of one
	Memory Bytes   `json:"memory" otherwise:"ram"` // memory; a task that uses more is killed
	Disk   Bytes   `json:"disk,omitempty"`         // disk space of the sandbox
	GPUs   int     `json:"gpus,omitempty"`         // whole GPUs
}

// Health is how a task is checked, for as long as it runs. Exactly one of `http`, `tcp`, `grpc`,
// `command` and `image` is given.
type Health struct {
	HTTP    *HTTPCheck    `json:"http,omitempty"`    // check with an HTTP request
	TCP     *TCPCheck     `json:"tcp,omitempty"`     // check by opening a TCP connection
	GRPC    *GRPCCheck    `json:"grpc,omitempty"`    // check with gRPC's health protocol
	Command *CommandCheck `json:"command,omitempty"` // check by running a command
	// Use the image's HEALTHCHECK, which also provides the defaults of the other fields.
	Image bool `json:"image,omitempty"`

	// Pause between the end of one check and the start of the next; 5s by default.
	Interval Duration `json:"interval,omitempty"`
	Timeout  Duration `json:"timeout,omitempty"` // how long one check may take; 5s by default
	// How long a task may fail checks after its start, until the first success; 60s by
	// default. A task without a success by then has failed.
	Startup Duration `json:"startup,omitempty"`
	// How many failures in a row end the task after startup; 3 by default.
	Failures int `json:"failures,omitempty"`
}

// HTTPCheck is a GET request, which succeeds with a status of 200 to 399.
type HTTPCheck struct {
	Port string `json:"port" mask:"none"`           // name of one of the spec's ports, or a port number
	Path string `json:"path,omitempty" mask:"text"` // path of the request; /healthz by default
	// Scheme of the request; http by default. With https certificates are not verified,
	// since the request goes to the task's own host.
	Scheme string `json:"scheme,omitempty" mask:"none"`
	// Headers of the request, such as Host.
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
	Args *[]string `json:"args,omitempty" mask:"text"` // a pointer, so that checks can be compared
}

// Restart is the delay before a failed instance restarts, or a failed run is retried.
type Restart struct {
	// Delay after the first failure; 1s by default. It doubles with each further one.
	Min Duration `json:"min,omitempty"`
	Max Duration `json:"max,omitempty"` // maximum delay; 5m by default
	// How long a task must run for the delay to start over at `min`; 5m by default, and for runs never.
	Reset Duration `json:"reset,omitempty"`
}

// Stop is how a task is stopped. The task leaves the endpoints. After `drain` it gets the
// request of `http` and SIGTERM, and after `grace` SIGKILL.
type Stop struct {
	// Time between leaving the endpoints and the first signal; 0 by default.
	Drain Duration  `json:"drain,omitempty"`
	HTTP  *HTTPCall `json:"http,omitempty"`  // shutdown request to the task, before SIGTERM
	Grace *Duration `json:"grace,omitempty"` // time between SIGTERM and SIGKILL; 10s by default
	// Signal that the main process gets in place of SIGTERM; by default the image's STOPSIGNAL.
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
	// How many instances keep serving: a number or percentage; by default all but
	// `update.max_unavailable`.
	Min Portion `json:"min"`
}

// Logs are the bounds of a task's output: stdout and stderr each have `keep` files of up
// to `size`.
type Logs struct {
	Size Bytes `json:"size,omitempty"` // size at which a file is rotated; 16MiB by default
	// How many files are kept, including the current one; 4 by default.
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

// Missed is what a cron does about runs that were due while no scheduler was running.
type Missed string

// The missed-run policies.
const (
	MissedSkip Missed = "skip" // they are recorded as missed (the default)
	MissedOnce Missed = "once" // the latest is run
	MissedAll  Missed = "all"  // all are run, but no more than the latest `max_missed`
)

// Schedule is when a cron job runs.
type Schedule struct {
	// five fields of cron, or a name such as @daily
	Cron string `json:"cron" mask:"none"`
	// IANA time zone, such as Europe/Berlin; UTC by default
	Zone string `json:"zone,omitempty" otherwise:"timezone,tz" mask:"none"`
	// What happens when a run is due while another is in progress; forbid by default.
	Overlap Overlap `json:"overlap,omitempty"`
	// What happens to runs that were due while no scheduler was running; skip by default.
	Missed Missed `json:"missed,omitempty"`
	// How late a run may be started before it counts as missed; 1m by default.
	Deadline Duration `json:"deadline,omitempty"`
	// How many runs may be in progress with `overlap` allow, or wait with queue; 10 by
	// default.
	MaxRuns   int `json:"max_runs,omitempty"`
	MaxMissed int `json:"max_missed,omitempty"` // how many runs `missed` all catches up on; 10 by default
	// How soon after it was due a run must have succeeded. Otherwise, there is an event
	// `run.late`, on which notifications are sent. No limit by default.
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
	// Value of runs that give none; without a default the parameter is required.
	Default     *string  `json:"default,omitempty" mask:"value"`
	Values      []string `json:"values,omitempty" mask:"value"`     // values that are allowed; absent allows any
	Description string   `json:"description,omitempty" mask:"none"` // description for people
}

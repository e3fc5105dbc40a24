package api

import (
	"cmp"
	"maps"
	"strconv"
	"time"
)

// Definition is the JSON that the scheduler passes to perigee-executor in a task's TaskInfo.data.
type Definition struct {
	// Protocol of the scheduler. An executor with a lower one refuses the task.
	Protocol ExecutorProtocol `json:"protocol"`

	Task     string `json:"task"`
	Job      string `json:"job"`
	Deploy   uint32 `json:"deploy"`
	Instance uint32 `json:"instance"` // of a service, from 0
	Run      string `json:"run,omitempty"`
	Attempt  uint32 `json:"attempt"`
	Host     string `json:"host"`
	// Ports of the agent that are assigned to the task, by name.
	Ports map[string]uint32 `json:"ports,omitempty"`
	// Attributes has those of the agent that the spec's templates name.
	Attributes map[string]string `json:"attributes,omitempty"`
	// Parameters of the run by name, with defaults filled in.
	Parameters map[string]string `json:"parameters,omitempty"`
	// Resources of the run's main process, if they differ from those in the spec.
	Resources *Resources `json:"resources,omitempty"`
	// Linger is how long the executor waits for another run of the same deploy after this one has ended. With 0, it
	// exits immediately.
	Linger Duration `json:"linger,omitempty"`
	// Coalesce is how long the executor may hold TASK_STARTING, to report it with the next update; see Coalesced. With
	// CoalesceRunning, it may hold TASK_RUNNING until the same time.
	Coalesce        Duration `json:"coalesce,omitempty"`
	CoalesceRunning bool     `json:"coalesce_running,omitempty"`
	// Image has the settings of the spec's images, nil if it has none.
	Image *ImageConfig `json:"image,omitempty"`
	// Pulls describes how agents pull the separate images of sidecars and hooks, by their names in the spec.
	Pulls map[string]Pull `json:"pulls,omitempty"`
	// Upload is nil if there is nothing to upload, or no destination.
	Upload *Upload `json:"upload,omitempty"`
	// Key proves to schedulers that a request is for this task. It is only set for secrets, identity and buckets.
	Key string `json:"key,omitempty"`
	// ExecKey authenticates schedulers and the executor to each other, for `perigee exec` and the sandbox browser.
	ExecKey string `json:"exec_key,omitempty"`
	// CA has the CA certificates of the schedulers, as PEM; "" means the system roots. It is only set if the executor
	// needs to call a scheduler.
	CA string `json:"ca,omitempty"`
	// ExtraCA is that of Trust.
	ExtraCA string `json:"extra_ca,omitempty"`
	// SkipHealth is set if the task starts while its job ignores health checks.
	SkipHealth HealthSkip `json:"skip_health,omitzero"`
	// Volumes has the task's persistent volumes, in the order of the spec.
	Volumes []AttachedVolume `json:"volumes,omitempty"`
	// Workflow is nil unless the run is a task of a workflow.
	Workflow *WorkflowContext `json:"workflow,omitempty"`
	// HasTeardowns is set for all tasks of a workflow with teardowns. They report their values however they end.
	HasTeardowns bool `json:"has_teardowns,omitempty"`
	// User is set if the task runs as its stage's own user. Spec.User then has its ID.
	User *StageUser `json:"user,omitempty"`
	// Defaults is the edition that Spec was filled in with.
	Defaults DefaultsEdition `json:"defaults,omitempty"`
	// Spec of the deploy, with defaults filled in.
	Spec Spec `json:"spec"`
}

// AttachedVolume is a persistent volume of a task.
type AttachedVolume struct {
	ID   string `json:"id"`   // also its persistence ID in Mesos
	Name string `json:"name"` // in the spec
	// Mount is the root of its mount disk on the agent, "" on the root disk.
	Mount string `json:"mount,omitempty"`
	// Used means that a task has run on it. If it is empty nonetheless, its data is lost.
	Used bool  `json:"used,omitempty"`
	Size Bytes `json:"size,omitempty"`
	// OneOff, if set, is what the task does with this volume in place of running its command.
	OneOff OneOff `json:"one_off,omitempty"`
	// Opening is what the task records in the volume. It is zero for a one-off task, which follows any opening.
	Opening VolumeOpening `json:"opening,omitzero"`
	Known   KnownOpenings `json:"known,omitzero"`
}

// OneOff is the purpose of a task that the scheduler starts on a volume for a user's request.
type OneOff string

// The purposes of one-off tasks.
const (
	OneOffExec   OneOff = "exec"   // serve one command of `perigee volume exec`
	OneOffVerify OneOff = "verify" // finish only if destroying the volume would erase no other data
)

// VolumeSpace is an executor's measurement of a persistent volume, in bytes.
type VolumeSpace struct {
	Used int64 `json:"used"`
	Free int64 `json:"free"` // in its file system, which it may share
}

// VolumeReportInterval is how often an executor repeats a measurement that has hardly changed.
const VolumeReportInterval = 10 * time.Minute

// VolumeDir returns the directory in the sandbox at which Mesos provides the persistent volume with a name.
func VolumeDir(name string) string { return ".perigee-volume-" + name }

// VolumeData is the subdirectory of a persistent volume that tasks see.
const VolumeData = "data"

// VolumeDataDir returns the directory in the sandbox that has the data of the persistent volume with a name.
func VolumeDataDir(name string) string { return VolumeDir(name) + "/" + VolumeData }

// Variables returns the environment variables that describe the task.
func (d *Definition) Variables(sandbox string) map[string]string {
	number := func(n uint32) string { return strconv.FormatUint(uint64(n), 10) }
	env := map[string]string{
		"MESOS_SANDBOX":   sandbox,
		"PERIGEE_JOB":     d.Job,
		"PERIGEE_TASK":    d.Task,
		"PERIGEE_DEPLOY":  number(d.Deploy),
		"PERIGEE_ATTEMPT": number(d.Attempt),
		"PERIGEE_HOST":    d.Host,
	}
	if d.Spec.Kind == KindService {
		env["PERIGEE_INSTANCE"] = number(d.Instance)
	}
	if d.Run != "" {
		r := cmp.Or(d.Resources, &d.Spec.Resources)
		env["PERIGEE_RUN"] = d.Run
		env["PERIGEE_CPUS"] = strconv.FormatFloat(r.CPUs, 'f', -1, 64)
		env["PERIGEE_MEMORY_MIB"] = strconv.FormatInt(int64(r.Memory/MiB), 10)
		env["PERIGEE_GPUS"] = strconv.Itoa(r.GPUs)
	}
	maps.Copy(env, d.Workflow.variables())
	bridge := d.Spec.NetworkMode() == NetworkBridge
	for name, port := range d.Ports {
		env["PORT_"+toEnvName(name)] = number(d.Spec.ListenPort(name, port))
		if bridge {
			env["PERIGEE_HOST_PORT_"+toEnvName(name)] = number(port)
		}
	}
	if port, ok := d.Spec.Env["PORT"]; ok {
		env["PORT"] = port
	} else if len(d.Spec.Ports) > 0 {
		env["PORT"] = env["PORT_"+toEnvName(cmp.Or(d.Spec.ImagePort(d.Image), d.Spec.Ports[0]))]
	}
	for _, v := range d.Spec.PersistentVolumes() {
		if d.Spec.Image == "" { // its path is a link, which many programs do not follow
			v.Path = sandbox + "/" + VolumeDataDir(v.Name)
		}
		env["PERIGEE_VOLUME_"+toEnvName(v.Name)] = v.Path
	}
	for name, value := range d.Parameters {
		env["PARAM_"+toEnvName(name)] = value
	}
	return env
}

// Pull describes how an agent pulls a container image.
type Pull struct {
	Name  string `json:"name"`            // image name, in Mesos's notation
	Login []byte `json:"login,omitempty"` // registry credentials, as Docker's config.json
}

// Report is the JSON that perigee-executor sends about its task, in the data of Mesos status updates.
// Mesos's own healthy field says whether the task's checks allow it to serve.
type Report struct {
	// Executor that sends the report. It is zero with ProtocolUnversioned.
	Executor ExecutorVersion `json:"executor,omitzero"`
	// Phase the task is in.
	Phase Phase `json:"phase"`
	// Successes is the number of consecutive successful health checks with which the task became healthy.
	Successes int `json:"successes,omitempty"`
	// Failures is the number of consecutive failed health checks.
	Failures int `json:"failures,omitempty"`
	// Check describes the failure of the last health check. Not every failure is reported.
	Check string `json:"check,omitempty"`
	// ReadyFailures and ReadyCheck are the same for the readiness check.
	ReadyFailures int    `json:"ready_failures,omitempty"`
	ReadyCheck    string `json:"ready_check,omitempty"`
	// SkipHealthUntil confirms the last HealthSkip that the executor has received.
	SkipHealthUntil int64 `json:"skip_health_until,omitempty"`
	// AnswersPings means that the executor sends an update for each ping. Pong has the number of the last one.
	AnswersPings bool  `json:"answers_pings,omitempty"`
	Pong         int64 `json:"pong,omitempty"`
	// TrustDigest is the digest of the executor's current Trust.
	TrustDigest uint32 `json:"trust_digest,omitempty"`
	// ExitCode of the main process, or 128+signal if a signal ended it. Only valid with Exited.
	ExitCode int  `json:"exit_code,omitempty"`
	Exited   bool `json:"exited,omitempty"`
	// Outcome is set from when the outcome of a run's task is known, in each update before the terminal one.
	Outcome *ReportedOutcome `json:"outcome,omitempty"`
	// Sandbox is the task's directory on its agent.
	Sandbox string `json:"sandbox,omitempty"`
	// Program is where the agent caches the executor, so that the next one starts without a download.
	Program string `json:"program,omitempty"`
	// Processes has the states of all sidecars and hooks, if any has changed since the last report.
	Processes []Process `json:"processes,omitempty"`
	// Expires is the reason why the task should be replaced by a new task of its instance, or "" if it need not be.
	Expires string `json:"expires,omitempty"`
	// SecretsProblem is why an expiring variable cannot be read again. Expires waits for that.
	SecretsProblem string `json:"secrets_problem,omitempty"`
	// FilesProblem is why a file with endpoints is outdated, or why the main process has not been told of its change.
	FilesProblem string `json:"files_problem,omitempty"`
	// LostVolume is set at the end of a task that did not start because a persistent volume's disk was wiped or
	// replaced. It is the volume's ID.
	LostVolume string `json:"lost_volume,omitempty"`
	// UnknownOpenings is set at the end of a task that did not start because of them, by the IDs of the volumes.
	UnknownOpenings map[string]VolumeOpening `json:"unknown_openings,omitempty"`
	// MachineFault is set at the end of a task that a full or broken disk has failed before any of its processes started.
	MachineFault bool `json:"machine_fault,omitempty"`
	// Volumes has new measurements of persistent volumes, by ID.
	Volumes map[string]VolumeSpace `json:"volumes,omitempty"`
	// Lingers is set at the end of a run if the executor waits for another one.
	Lingers bool `json:"lingers,omitempty"`
	// KeepsLimit is set with Lingers if the executor cannot limit the memory of each task. The next task then has the
	// container's limit, which Mesos never lowers.
	KeepsLimit bool `json:"keeps_limit,omitempty"`
	// Outputs is the number of files uploaded when the task ended, and NoOutputs the number that failed to upload.
	// Any of the latter fails a run. Executors of release 7f30900c also count matches that are no regular files.
	Outputs   int `json:"outputs,omitempty"`
	NoOutputs int `json:"no_outputs,omitempty"`
	// Values is set with Outcome and at the end: a JSON object of the strings in $PERIGEE_VALUES, by name.
	Values string `json:"values,omitempty"`
	// Used is set at the end, if any process was started.
	Used *Consumption `json:"used,omitempty"`
	// PeakMemory is the task's highest usage so far of the memory that its limit counts, without the page cache.
	// SharedMemory is its current shared memory and files in a tmpfs, which agents do not measure. Both are 0 if the
	// task has no memory cgroup.
	PeakMemory   Bytes `json:"peak_memory,omitempty"`
	SharedMemory Bytes `json:"shared_memory,omitempty"`
	// Coalesced is set in a task's first update if the executor has held any.
	Coalesced *Coalesced `json:"coalesced,omitempty"`
	// Startup is set in each update up to the one that reports the start of the main process, or the task's end.
	Startup *StartupTimes `json:"startup,omitempty"`
	// Artifacts is set with Startup, once the task has its artifacts.
	Artifacts *ArtifactReport `json:"artifacts,omitempty"`
	// Copying is set in the updates that an executor sends during a slow copy from its cache.
	Copying *CacheCopy `json:"copying,omitempty"`
}

// ReportedOutcome is how a task will end once its sidecars have stopped, and its hooks and uploads are done.
type ReportedOutcome struct {
	Succeeded bool   `json:"succeeded,omitempty"`
	Message   string `json:"message"`
	Reason    string `json:"reason,omitempty"` // Mesos's REASON_… without the prefix
}

// CredentialWaitPrefix begins the message of a starting task that cannot get its secrets, identity tokens or
// endpoints yet.
const CredentialWaitPrefix = "waits for its "

// Coalesced has the states whose updates an executor has held, as milliseconds before the update that reports them. So
// the agent's clock need not agree with the scheduler's.
type Coalesced struct {
	Starting int64  `json:"starting"`
	Running  *int64 `json:"running,omitempty"` // nil unless TASK_RUNNING was held
}

// Consumption is the resource usage of an ended task, as its executor measured it. The executor itself is not included.
type Consumption struct {
	CPUSeconds float64 `json:"cpu_seconds"` // CPU time of all processes
	Memory     Bytes   `json:"memory"`      // peak memory of all processes together, without the page cache
}

// Phase of a task in its executor.
type Phase string

// The phases, in order.
const (
	PhaseFetch   Phase = "fetch"   // artifacts, verified and unpacked
	PhasePrepare Phase = "prepare" // setup commands
	PhaseRun     Phase = "run"     // the main process
	PhaseStop    Phase = "stop"    // being stopped
	PhaseEnd     Phase = "end"     // ended
)

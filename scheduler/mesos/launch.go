package mesos

import (
	"fmt"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/internal/libprocess"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// executorFile is the executor's name in the sandbox.
const executorFile = "perigee-executor"

// launcher creates the TaskInfos of a subscription.
type launcher struct {
	framework  mesos.FrameworkID
	role       string
	principal  string
	overhead   placement.Amounts
	command    *mesos.CommandInfo // shared by all executors that agents download
	secure     bool               // agents speak TLS
	user       string             // of executors
	cache      string             // directory of the cache on agents
	agentDir   string             // see ExecutorOptions
	logins     func(job, image string) []byte
	proof      func(key string) string
	flags      *flagCache
	cniNetwork string
	loginURL   string // without the ticket
	tickets    *loginTickets

	mayRoute RouteCheck
}

func (d *Driver) newLauncher(framework string) *launcher {
	o := &d.o
	return &launcher{
		framework:  mesos.FrameworkID{Value: framework},
		role:       o.Framework.Role,
		principal:  o.Framework.Principal,
		overhead:   o.Executor.Overhead(),
		command:    executorCommand(o.Executor, o.TLS),
		secure:     o.TLS != nil,
		user:       o.Framework.User,
		cache:      o.Executor.Environment[cacheVariable],
		agentDir:   o.Executor.AgentDir,
		logins:     o.Logins,
		proof:      o.Proof,
		flags:      &d.agentFlags,
		cniNetwork: o.CNINetwork,
		loginURL:   strings.TrimSuffix(o.Framework.WebUI, "/") + api.RegistryLoginPath + "?ticket=",
		tickets:    &d.tickets,

		mayRoute: o.MayRoute,
	}
}

// forOffers returns a launcher for the role of some offers, which all have the same.
func (l *launcher) forOffers(offers []*offer) *launcher {
	if len(offers) == 0 || offers[0].role == "" || offers[0].role == l.role {
		return l
	}
	other := *l
	other.role = offers[0].role
	return &other
}

// taskInfos converts launches to TaskInfos, allocating their resources from offers.
func (l *launcher) taskInfos(agent string, launches []core.Launch, offers []*offer) ([]mesos.TaskInfo, error) {
	common := newResourcePool(l.role, offers)
	command := l.command
	if l.secure && len(offers) > 0 {
		command = withVariable(command, agentHost, offers[0].host)
	}
	tasks := make([]mesos.TaskInfo, len(launches))
	for i := range launches {
		taskPorts, executorPorts := launches[i].Ports, []uint32(nil)
		if isBridged(&launches[i]) { // a mapped port is in use until the container ends, which is after the task
			taskPorts, executorPorts = nil, taskPorts
		}
		pool, volumes, err := common.forVolumes(launches[i].Volumes, offers)
		if err != nil {
			return nil, fmt.Errorf("task %s: %w", launches[i].Task, err)
		}
		taskResources, err := pool.allocate(launches[i].Needs, taskPorts)
		if err != nil {
			return nil, fmt.Errorf("task %s: %w", launches[i].Task, err)
		}
		executorResources, err := pool.allocate(l.overhead, executorPorts)
		if err != nil {
			return nil, fmt.Errorf("executor of task %s: %w", launches[i].Task, err)
		}
		if x := launches[i].Executor; x != nil && x.Info != nil {
			tasks[i] = l.taskInfo(agent, &launches[i], taskResources, x.Info.(*mesos.ExecutorInfo))
			continue
		}
		container, cmd := l.imageContainer(&launches[i], command, agent)
		if program := launches[i].Program; program != "" && container == nil {
			cmd = cachedCommand(command, program)
		}
		info := l.executorInfo(&launches[i], cmd, append(executorResources, volumes...))
		info.Container = container
		if x := launches[i].Executor; x != nil {
			x.Info = info // Mesos requires the same one for its other tasks
		}
		tasks[i] = l.taskInfo(agent, &launches[i], taskResources, info)
		l.describe(&launches[i], &tasks[i], container.GetDocker())
	}
	return tasks, nil
}

func graceOf(launch *core.Launch) *mesos.DurationInfo {
	return &mesos.DurationInfo{Nanoseconds: launch.ShutdownGrace * int64(time.Millisecond)}
}

func (l *launcher) executorInfo(
	launch *core.Launch, command *mesos.CommandInfo, resources []mesos.Resource,
) *mesos.ExecutorInfo {
	name := launch.Name // a pointer into launch would keep the definitions of all its call's tasks in memory
	return &mesos.ExecutorInfo{
		Type:                mesos.ExecutorInfo_CUSTOM,
		ExecutorID:          mesos.ExecutorID{Value: launch.Task},
		FrameworkID:         &l.framework,
		Name:                &name,
		Source:              &name,
		Command:             command,
		Resources:           resources,
		ShutdownGracePeriod: graceOf(launch),
	}
}

func (l *launcher) taskInfo(
	agent string, launch *core.Launch, taskResources []mesos.Resource, executor *mesos.ExecutorInfo,
) mesos.TaskInfo {
	return mesos.TaskInfo{
		Name:      launch.Name,
		TaskID:    mesos.TaskID{Value: launch.Task},
		AgentID:   mesos.AgentID{Value: agent},
		Resources: taskResources,
		Data:      l.taskDefinition(launch),
		// Our executor takes its grace period from the definition. This one is for people who look at the
		// master.
		KillPolicy: &mesos.KillPolicy{GracePeriod: graceOf(launch)},
		Executor:   executor,
	}
}

// These variables describe agents that use TLS, since such agents do not pass this on to executors: that
// they use TLS, which authorities to trust, and the host that the agent's certificate may be for.
const (
	agentTLS  = "PERIGEE_AGENT_TLS"
	agentCA   = "PERIGEE_AGENT_CA"
	agentHost = "PERIGEE_AGENT_HOST"
)

// programDigest is the variable with the executor's own SHA-256, under which agents keep a copy of it.
const programDigest = "PERIGEE_PROGRAM"

// MaxAuthorities limits the size of the certificates that executors receive, in bytes: Linux accepts no
// variable above 128 KiB, and each launch contains them.
const MaxAuthorities = 64 << 10

// ExecutorAuthorities returns the certificates with which executors verify agents, or "" for their system's. secure may
// be nil.
func ExecutorAuthorities(secure *libprocess.TLS) string {
	if secure == nil || len(secure.Authorities()) > MaxAuthorities {
		return ""
	}
	return secure.Authorities()
}

// withVariable returns a copy of a command with one more variable.
func withVariable(c *mesos.CommandInfo, name, value string) *mesos.CommandInfo {
	cmd, environment := *c, mesos.Environment{}
	if c.Environment != nil {
		environment.Variables = slices.Clone(c.Environment.Variables)
	}
	environment.Variables = append(environment.Variables, mesos.Environment_Variable{Name: name, Value: &value})
	cmd.Environment = &environment
	return &cmd
}

// executorCommand returns the command that starts perigee-executor. It verifies the downloaded file
// first, since Mesos's fetcher does not.
func executorCommand(o ExecutorOptions, secure *libprocess.TLS) *mesos.CommandInfo {
	yes, no, name := true, false, executorFile
	source := executorURL(o)
	script := fmt.Sprintf(`if echo '%[1]s  %[2]s' | sha256sum -c - >/dev/null 2>&1; then exec ./%[2]s; fi; `+
		`echo "%[2]s is not started: its SHA-256 is $(sha256sum %[2]s 2>&1 | cut -d' ' -f1), expected %[1]s; it was fetched from "%[3]s >&2; exit 1`,
		strings.ToLower(o.SHA256), executorFile, shellQuote(secret.MaskURL(source)))
	command := &mesos.CommandInfo{
		Shell: &yes,
		Value: &script,
		URIs: []mesos.CommandInfo_URI{{
			Value: source, Executable: &yes, Extract: &no, Cache: &yes, OutputFile: &name,
		}},
	}
	command = withVariable(command, programDigest, strings.ToLower(o.SHA256))
	for _, name := range slices.Sorted(maps.Keys(o.Environment)) {
		command = withVariable(command, name, o.Environment[name])
	}
	if secure == nil {
		return command
	}
	command = withVariable(command, agentTLS, "1")
	if authorities := ExecutorAuthorities(secure); authorities != "" {
		command = withVariable(command, agentCA, authorities)
	}
	return command
}

// cachedCommand returns a command that starts the agent's copy of the executor. The name of the file is its
// SHA-256, and only the executor's user can write there.
func cachedCommand(c *mesos.CommandInfo, program string) *mesos.CommandInfo {
	cmd, script := *c, "exec "+shellQuote(program)
	cmd.Value, cmd.URIs = &script, nil
	return &cmd
}

// cachedPath returns where agents cache this version of the executor. Executors report the path, but without
// --authenticate_http_executors any process on an agent could forge that, and the next executor may start as root. So
// no other path is accepted.
func (o ExecutorOptions) cachedPath() string {
	return path.Join(o.Environment[cacheVariable], "program", strings.ToLower(o.SHA256), executorFile)
}

// fetchFailed is part of an agent's message about a task whose downloads failed.
const fetchFailed = "Failed to fetch all URIs"

// explainFetchError adds the download URL to an agent's fetch error. The file is always perigee-executor, so the
// failure affects all tasks. The URL's query is omitted because it may hold a key.
func (o ExecutorOptions) explainFetchError(message string) string {
	if !strings.Contains(message, fetchFailed) {
		return message
	}
	source, _, _ := strings.Cut(o.URL, "?")
	return fmt.Sprintf("the agent cannot download perigee-executor from %s (executor.url): %s", source, message)
}

// Source returns the URL that agents fetch the executor from, and by which they cache it.
func (o ExecutorOptions) Source() string { return executorURL(o) }

// executorURL returns the URL that agents fetch from. The fetcher's cache identifies files only by their
// URL, so after an upgrade every task would get the old executor. The checksum in the query prevents
// that.
func executorURL(o ExecutorOptions) string {
	u, err := url.Parse(o.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || strings.Contains(o.URL, o.SHA256) {
		return o.URL
	}
	query := "sha256=" + strings.ToLower(o.SHA256)
	if o.Key != nil {
		if key := o.Key(); key != "" {
			query += "&key=" + key
		}
	}
	if u.RawQuery != "" {
		query = u.RawQuery + "&" + query
	}
	u.RawQuery = query
	return u.String()
}

func shellQuote(s string) string {
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

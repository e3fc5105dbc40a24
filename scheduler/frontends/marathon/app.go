package marathon

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/secret"
)

const (
	taskRunning = "TASK_RUNNING"
	timeFormat  = "2006-01-02T15:04:05.000Z"
)

// app has the fields of Marathon's apps that routing needs. The old Marathon's apps are decoded into it too, which
// drops their commands and secrets. Clients tell missing lists from empty ones, hence omitzero.
type app struct {
	ID              string            `json:"id"`
	Labels          map[string]string `json:"labels"`
	Instances       int               `json:"instances"`
	TasksRunning    int               `json:"tasksRunning"`
	VersionInfo     versionInfo       `json:"versionInfo,omitzero"`
	Container       container         `json:"container,omitzero"`
	Networks        []network         `json:"networks,omitempty"` // Traefik panics on an empty list
	PortDefinitions []port            `json:"portDefinitions,omitzero"`
	HealthChecks    []healthCheck     `json:"healthChecks,omitzero"`
	Tasks           []task            `json:"tasks"`
	Ports           []int             `json:"ports,omitzero"` // the service ports again, where Bamboo reads them
	Env             bambooEnv         `json:"env,omitempty"`

	// Only the old Marathon's apps have these.
	RequirePorts          bool              `json:"requirePorts,omitzero"`
	IPAddress             map[string]any    `json:"ipAddress,omitzero"`
	Constraints           [][]string        `json:"constraints,omitzero"`
	Deployments           []deployment      `json:"deployments,omitzero"`
	ReadinessChecks       []readinessCheck  `json:"readinessChecks,omitzero"`
	ReadinessCheckResults []readinessResult `json:"readinessCheckResults,omitzero"`
}

// bambooEnv has the only variables that an app shows: those that configure Bamboo.
type bambooEnv map[string]string

func bambooEnvOf[V any](env map[string]V) bambooEnv {
	shown := bambooEnv{}
	for name, value := range env {
		text, ok := any(value).(string) // Marathon's references to secrets are objects
		if ok && strings.HasPrefix(name, "BAMBOO_") && secret.MaskValue(name, text) == text {
			shown[name] = text
		}
	}
	return shown
}

// UnmarshalJSON implements json.Unmarshaler.
func (e *bambooEnv) UnmarshalJSON(data []byte) error {
	var env map[string]any
	err := json.Unmarshal(data, &env)
	*e = bambooEnvOf(env)
	return err
}

type versionInfo struct {
	LastScalingAt string `json:"lastScalingAt"`
}

type container struct {
	Docker       docker `json:"docker,omitzero"`
	PortMappings []port `json:"portMappings,omitzero"`
}

type docker struct {
	Image        string `json:"image"`
	Network      string `json:"network,omitzero"`      // before Marathon 1.5
	PortMappings []port `json:"portMappings,omitzero"` // before Marathon 1.5
}

type network struct {
	Mode string `json:"mode,omitzero"`
	Name string `json:"name,omitzero"`
}

// port is a port definition, whose service port is Port, or a port mapping, whose service port is ServicePort.
type port struct {
	Port          int               `json:"port,omitzero"`
	ServicePort   int               `json:"servicePort,omitzero"`
	ContainerPort *int              `json:"containerPort,omitzero"`
	HostPort      int               `json:"hostPort,omitzero"`
	Name          string            `json:"name,omitzero"`
	Protocol      string            `json:"protocol,omitzero"`
	Labels        map[string]string `json:"labels,omitempty"`
}

type healthCheck struct {
	Protocol               string `json:"protocol"`
	Path                   string `json:"path,omitzero"`
	PortIndex              *int   `json:"portIndex,omitzero"`
	Port                   int    `json:"port,omitzero"`
	GracePeriodSeconds     int    `json:"gracePeriodSeconds"`
	IntervalSeconds        int    `json:"intervalSeconds"`
	TimeoutSeconds         int    `json:"timeoutSeconds"`
	MaxConsecutiveFailures int    `json:"maxConsecutiveFailures"`
}

type deployment struct {
	ID string `json:"id"`
}

type readinessCheck struct {
	IntervalSeconds int `json:"intervalSeconds"`
	TimeoutSeconds  int `json:"timeoutSeconds"`
}

type readinessResult struct {
	TaskID string `json:"taskId"`
	Ready  bool   `json:"ready"`
}

type task struct {
	ID                 string         `json:"id"`
	AppID              string         `json:"appId"`
	AgentID            string         `json:"slaveId,omitzero"`
	Host               string         `json:"host"`
	Ports              []int          `json:"ports,omitzero"`
	State              string         `json:"state,omitzero"`
	StartedAt          string         `json:"startedAt,omitzero"`
	IPAddresses        []ipAddress    `json:"ipAddresses,omitzero"`
	HealthCheckResults []healthResult `json:"healthCheckResults,omitzero"`
}

type ipAddress struct {
	IPAddress string `json:"ipAddress"`
	Protocol  string `json:"protocol"`
}

type healthResult struct {
	Alive bool `json:"alive"`
}

// portList returns the field that describes the ports of the app's tasks.
func (a *app) portList() *[]port {
	switch {
	case len(a.Container.PortMappings) > 0:
		return &a.Container.PortMappings
	case len(a.Container.Docker.PortMappings) > 0:
		return &a.Container.Docker.PortMappings
	}
	return &a.PortDefinitions
}

// hasTaskAddresses reports whether clients reach tasks at their own addresses instead of their agents'.
func (a *app) hasTaskAddresses() bool {
	if len(a.Networks) > 0 {
		return a.Networks[0].Mode == "container" || a.Networks[0].Mode == ""
	}
	return a.IPAddress != nil || a.Container.Docker.Network == "USER"
}

func (a *app) hasRunningTasks() bool { return slices.ContainsFunc(a.Tasks, task.isRunning) }

func (t task) isRunning() bool { return t.State == taskRunning || t.State == "" }

func (p port) service() int { return max(p.Port, p.ServicePort) }

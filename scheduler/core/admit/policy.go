package admit

import (
	"path"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/s3uri"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// Policy is the part of the schedulers' configuration that restricts jobs. The zero value allows no volumes, outputs,
// load balancer, Vault or identity, and restricts nothing else.
type Policy struct {
	// MaxInstances limits the instances of a service; DefaultMaxInstances if 0.
	MaxInstances int
	// ExecutorUser runs the executors; "" means root.
	ExecutorUser string
	// DefaultUser runs the tasks of specs without a user, unless Users or their stage has one for them.
	DefaultUser string
	// UserIDs has the IDs for the stages' own users. It is zero if they get none.
	UserIDs IDRange
	// Users assigns Unix users to jobs: the first rule that matches decides. Each rule of UserGrants allows more.
	Users, UserGrants []UserRule
	// HasTokens means that the API separates teams, so agents must do so too.
	HasTokens bool
	// Registries and ArtifactHosts list where jobs may get code. If a list is empty, everything is allowed.
	Registries, ArtifactHosts []SourceRule
	// Buckets lists where teams may get s3:// artifacts. If it is empty, nothing is allowed.
	Buckets s3uri.Grants
	// Volumes lists the directories of agents that jobs may mount.
	Volumes []VolumeRule
	// Containerizers lists those that new deploys may use, the preferred one first; nil for the default.
	Containerizers []api.Containerizer
	// CNINetwork is where Mesos's own containerizer maps ports; "" if it cannot.
	CNINetwork string
	// Networks lists the named networks that teams may join.
	Networks []NetworkRule
	// Roles says which jobs may use further Mesos roles.
	Roles placement.RolePolicy
	// Privileges has the capabilities and devices that each team may use, and "privileged".
	Privileges map[string][]string
	// Signed has patterns of the jobs that may run only signed code.
	Signed []string
	// CheckLabels is a pure function that checks the labels that a frontend reads; nil if there is none.
	CheckLabels func(*api.Spec) []api.ProblemField
	// LabelWarnings names the labels that Mesos and Docker will not get; nil if they get all.
	LabelWarnings func(*api.Spec) []string
	// PrometheusTeams lists the teams whose services may autoscale by queries, or has "*". It is empty without a
	// Prometheus.
	PrometheusTeams []string
	// NoUsage means that the usage of tasks is not measured.
	NoUsage bool
	// Outputs, Vault, Balancer and Identity say whether these services are configured.
	Outputs, Vault, Balancer, Identity bool
}

// DefaultMaxInstances is the default of Policy.MaxInstances.
const DefaultMaxInstances = 10_000

// matches reports whether a pattern of jobs selects one of the names.
func matches(pattern string, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		ok, _ := path.Match(pattern, name) // the configuration is valid
		return ok
	})
}

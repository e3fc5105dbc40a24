// Package discovery describes services and their instances to routers and monitoring. It selects services by
// pattern and label, and converts them to the formats of Prometheus and Traefik.
//
// The scheduler and the command line share it: the API sends these descriptions, and package cli/endpoints writes
// them to files. Package directory finds the services.
package discovery

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// Service is a service with its running instances.
type Service struct {
	Job   string   `json:"job"`
	Ports []string `json:"ports,omitempty"` // names in the order of the current deploy's spec
	// Labels and Metrics are those of the version that most of the serving instances run.
	Labels  map[string]string `json:"labels,omitempty"`
	Metrics *api.Metrics      `json:"metrics,omitempty"`
	// Instances are sorted by number and task. They include instances that are not ready, or no longer.
	Instances []Instance `json:"instances"`
}

// Instance is a running task of a service.
type Instance struct {
	Instance int               `json:"instance"`
	Task     string            `json:"task"`
	Deploy   uint32            `json:"deploy"`
	Host     string            `json:"host"`
	Ports    map[string]uint32 `json:"ports,omitempty"`
	// ReadyAt is when the instance became ready and was added to the endpoints. It is zero if the
	// instance is not ready.
	ReadyAt time.Time `json:"ready_at,omitzero"`
	// Unconfirmed is that of api.Endpoint.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// Settings is nil unless the instance's version has others than the Service.
	Settings *Settings `json:"settings,omitempty"`
}

// Settings are the labels and metrics of one version of a service.
type Settings struct {
	Labels  map[string]string `json:"labels,omitempty"`
	Metrics *api.Metrics      `json:"metrics,omitempty"`
}

// Serves reports whether the instance is ready to receive requests.
func (i *Instance) Serves() bool { return !i.ReadyAt.IsZero() }

// Endpoints returns the ready instances.
func (s *Service) Endpoints() []api.Endpoint {
	serving := []api.Endpoint{}
	for _, i := range s.Instances {
		if i.Serves() {
			serving = append(serving, api.Endpoint{
				Instance: i.Instance, Task: i.Task, Deploy: i.Deploy, Host: i.Host, Ports: i.Ports, ReadyAt: i.ReadyAt,
				Unconfirmed: i.Unconfirmed,
			})
		}
	}
	return serving
}

// Change is a message to clients that follow services.
type Change struct {
	Index uint64 `json:"index"` // index in the journal
	// Whole means that Services is the complete selection and replaces everything sent before.
	Whole    bool      `json:"whole,omitempty"`
	Services []Service `json:"services,omitempty"` // new or changed services
	Gone     []string  `json:"gone,omitempty"`     // jobs that were removed or no longer match
}

// Selection selects services.
type Selection struct {
	Jobs   []string // patterns for team/stage/name, of which one must match; empty selects all
	Labels []string // name or name=value, all of which must match
}

// Check validates the patterns. It returns the index of the first invalid pattern and the reason.
func (s Selection) Check() (int, error) {
	for i, p := range s.Jobs {
		if _, err := path.Match(p, ""); err != nil {
			return i, fmt.Errorf(
				"%q is not a pattern: * stands for any part of a name, ? for one character, [ab] for one of these", p)
		}
		if err := api.CheckJobPattern(p); err != nil {
			return i, err
		}
	}
	return 0, nil
}

// MatchesName reports whether a job matches the patterns, regardless of its labels.
func (s Selection) MatchesName(job string) bool {
	return len(s.Jobs) == 0 || slices.ContainsFunc(s.Jobs, func(p string) bool {
		matches, err := path.Match(p, job)
		return err == nil && matches
	})
}

// MatchesLabels reports whether a version with these labels is selected, regardless of its job's name.
func (s Selection) MatchesLabels(labels map[string]string) bool {
	for _, wanted := range s.Labels {
		name, value, withValue := strings.Cut(wanted, "=")
		if got, ok := labels[name]; !ok || withValue && got != value {
			return false
		}
	}
	return true
}

// Matches reports whether a service is selected.
func (s Selection) Matches(svc *Service) bool {
	return s.MatchesLabels(svc.Labels) && s.MatchesName(svc.Job)
}

// Backend returns the name of a load balancer's backend for a job's port.
func Backend(job, port string) string { return strings.ReplaceAll(job, "/", "_") + "_" + port }

// appendNewline appends a newline to a text.
func appendNewline(text []byte, err error) ([]byte, error) { return append(text, '\n'), err }

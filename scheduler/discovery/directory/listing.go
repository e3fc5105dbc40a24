package directory

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"reflect"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/discovery"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Listing is an immutable description of a service.
type Listing struct {
	Service *discovery.Service
	// Versions has the job's current version, and each other one that has running instances, oldest first.
	Versions []Version
	Digest   [sha256.Size]byte // of the whole description
}

// Spec returns the spec of the service's current version, or nil if l is nil.
func (l *Listing) Spec() *api.Spec {
	for i := 0; l != nil && i < len(l.Versions); i++ {
		if l.Versions[i].IsCurrent {
			return l.Versions[i].Spec
		}
	}
	return nil
}

// Version has the running instances that one deploy routes.
type Version struct {
	Deploy    *record.Deploy
	Spec      *api.Spec // with defaults
	IsCurrent bool
	Instances []discovery.Instance
}

func (v Version) settings() discovery.Settings {
	return discovery.Settings{Labels: v.Spec.Labels, Metrics: v.Spec.Metrics}
}

func (v Version) countServing() (n int) {
	for i := range v.Instances {
		if v.Instances[i].Serves() {
			n++
		}
	}
	return n
}

// Select returns the versions of a service that a selection asks for, or nil if there are none. l may be nil.
func (l *Listing) Select(selection discovery.Selection) *Listing {
	if l == nil || !selection.MatchesName(l.Service.Job) {
		return nil
	}
	isSelected := func(v Version) bool { return selection.MatchesLabels(v.Spec.Labels) }
	isOmitted := func(v Version) bool { return !isSelected(v) }
	switch {
	case !slices.ContainsFunc(l.Versions, isOmitted):
		return l
	case !slices.ContainsFunc(l.Versions, isSelected):
		return nil
	}
	return newListing(l.Service.Job, slices.DeleteFunc(slices.Clone(l.Versions), isOmitted))
}

// buildListing returns the listing of a job, or nil if it is not a service.
func (d *Directory) buildListing(v *engine.View, r *record.Job) *Listing {
	current := v.Deploy(r.Key, r.Deploy)
	p := d.specs.Get(current)
	if p == nil || p.Spec.Kind != api.KindService {
		return nil
	}
	versions := []Version{{Deploy: current, Spec: &p.Spec, IsCurrent: true, Instances: []discovery.Instance{}}}
	v.JobTasks(r.Key, "", func(t *record.Task) bool {
		isRunning := t.State == record.TaskState_TASK_STATE_RUNNING || t.IsUnconfirmedEndpoint()
		if t.Run != "" || !isRunning {
			return true
		}
		routing := service.RoutingDeploy(v, r, t.Deploy)
		parsed := cmp.Or(d.specs.Get(routing), p)
		i := slices.IndexFunc(versions, func(v Version) bool { return v.Deploy == routing })
		if i < 0 {
			i, versions = len(versions), append(versions, Version{Deploy: routing, Spec: &parsed.Spec})
		}
		versions[i].Instances = append(versions[i].Instances, instanceOf(t, v.Route(r, t), parsed))
		return true
	})
	for _, version := range versions {
		slices.SortFunc(version.Instances, compareInstances)
	}
	slices.SortFunc(versions, func(a, b Version) int { return cmp.Compare(a.Deploy.Number, b.Deploy.Number) })
	return newListing(r.Key, versions)
}

func instanceOf(t *record.Task, route service.Route, spec *ParsedSpec) discovery.Instance {
	i := discovery.Instance{Instance: int(t.Instance), Task: t.Id, Deploy: t.Deploy, Host: t.Host,
		Unconfirmed: t.IsUnconfirmedEndpoint()}
	if len(t.Ports) > 0 {
		i.Ports = spec.NamedPorts(t.Ports)
	}
	if route.IsEndpoint {
		i.ReadyAt = time.UnixMilli(t.ReadyAt).UTC()
	}
	return i
}

func compareInstances(a, b discovery.Instance) int {
	return cmp.Or(cmp.Compare(a.Instance, b.Instance), cmp.Compare(a.Task, b.Task))
}

func newListing(job string, versions []Version) *Listing {
	current := versions[len(versions)-1] // unless a selection has omitted it
	if i := slices.IndexFunc(versions, func(v Version) bool { return v.IsCurrent }); i >= 0 {
		current = versions[i]
	}
	common := mostServing(versions, current).settings()
	s := &discovery.Service{Job: job, Ports: current.Spec.Ports, Labels: common.Labels, Metrics: common.Metrics,
		Instances: mergeInstances(versions, common)}
	sum := sha256.New()
	if err := json.NewEncoder(sum).Encode(s); err != nil {
		panic(err) // JSON can represent all of its fields
	}
	for _, v := range versions {
		sum.Write([]byte(v.Deploy.Digest))
	}
	return &Listing{Service: s, Versions: versions, Digest: [sha256.Size]byte(sum.Sum(nil))}
}

// mostServing returns the oldest of the versions with the most serving instances, or fallback if none serves.
func mostServing(versions []Version, fallback Version) Version {
	best, most := fallback, 0
	for _, v := range versions {
		if n := v.countServing(); n > most {
			best, most = v, n
		}
	}
	return best
}

// mergeInstances returns the instances of all versions. They have their version's settings unless those are common.
func mergeInstances(versions []Version, common discovery.Settings) []discovery.Instance {
	if len(versions) == 1 {
		return versions[0].Instances
	}
	all := []discovery.Instance{}
	for _, v := range versions {
		var own *discovery.Settings
		if !reflect.DeepEqual(v.settings(), common) {
			own = new(v.settings())
		}
		for _, instance := range v.Instances {
			instance.Settings = own
			all = append(all, instance)
		}
	}
	slices.SortFunc(all, compareInstances)
	return all
}

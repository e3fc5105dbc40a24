// Package instance says which version an instance of a service is committed to, and how healthy it is. Core reports
// events and stores the resulting State. Package reconcile decides which tasks then start and stop.
//
// Read the examples in state_test.go and health_test.go first.
package instance

import (
	"cmp"

	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
)

// Version identifies a spec. Later deploys have higher versions.
type Version = reconcile.Version

const none = reconcile.None

// State is what an instance remembers while it has no task that has served. The zero State is that of a new instance.
// Where Committed, Fallback or Volumes is none, the instance follows the job's stable version.
type State struct {
	// Committed is the version that last served the instance, or that it has moved to since.
	Committed Version
	Basis     Basis
	// Fallback is the version that it returns to if Committed is abandoned before it has served.
	Fallback Version
	// Volumes is the version that last opened its persistent volumes. An earlier one may not understand their data.
	Volumes Version
	// Writer is the version whose data they still have, while no task of Volumes has ended that may have changed it.
	Writer Version

	// Served is the version of the last task that served it, or none if no task has.
	Served Version
	// Exit is how that task left, at the Unix ms LeftAt.
	Exit   Exit
	LeftAt int64
	// RanIn is the number of the job's newest deploy when a task of the instance last had a place on an agent.
	RanIn uint32
}

// Basis is a reason to restart on the committed version although the job wants another.
type Basis uint8

// The values are stored.
const (
	NoBasis        Basis = iota
	Restarting           // its task was stopped for another of the same version
	AwaitsRollback       // the version that it rolls back to has yet to show that it works
)

// Exit is how a task that had served left its instance.
type Exit uint8

// The values are stored.
const (
	NoExit  Exit = iota
	Crashed      // by its own fault
	Lost         // by the cluster's fault
	Stopped      // by a user, an eviction or preemption
	Paused       // with its job
	MadeWay      // for a replacement that was not ready yet
)

// Serving returns the state of an instance with a live task that has served.
func Serving(v Version, hasVolumes bool) State {
	s := State{Committed: v, Fallback: v, Served: v}
	if hasVolumes {
		s.Volumes = v
	}
	return s
}

// WasTakenDown reports whether Perigee stopped the last task that served.
func (s State) WasTakenDown() bool { return s.Exit == Stopped || s.Exit == Paused || s.Exit == MadeWay }

// LastWriter returns the last version whose ended tasks may have changed the persistent volumes.
func (s State) LastWriter() Version { return cmp.Or(s.Writer, s.Volumes) }

// BeforeItsTurn returns the version to run until a deploy reaches the instance. stable may be none.
func (s State) BeforeItsTurn(stable Version) Version { return cmp.Or(s.Volumes, s.Fallback, stable) }

// InRollback returns the version to run until the one that the job returns to is ready. If that is none, the instance
// rolls back at once.
func (s State) InRollback() Version {
	if s.Basis == AwaitsRollback {
		return s.Committed
	}
	return none
}

// WithoutDeploy returns the version to run while no deploy is in progress. target is the version of the job's spec. It
// differs from stable, which may be none, if its deploy has failed.
func (s State) WithoutDeploy(target, stable Version) Version {
	switch {
	case s.Basis == Restarting, s.Committed == target:
		return s.Committed
	case target == stable:
		return max(s.Volumes, target)
	}
	return cmp.Or(s.BeforeItsTurn(stable), target)
}

// AfterStoppedRollback returns the version to run after a rollback to target has ended halfway. An instance that it has
// not moved stays on what it has served, which may be all that works. base is for one that has never served.
func (s State) AfterStoppedRollback(target, base Version) Version {
	if s.Committed == target {
		return target
	}
	return cmp.Or(s.Volumes, s.Served, base, target)
}

package admit

import (
	"bytes"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/interval"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// Parsed has everything that core derives from the text of a unit. Parsing delays every team if it happens in a step,
// so it is done before a request reaches core, or while the state is loaded.
type Parsed struct {
	Full         *api.Spec // with defaults, and with the health checks from its images
	Requirements *placement.Requirements
	ImageConfig  *api.ImageConfig   // without Env, which may be large: executors get it from the record
	Timeline     *interval.Timeline // of the unit's schedule alone; nil without one
	// ScheduleErr must be nil for a deploy to become current. A stored schedule may have a time zone that this machine
	// lacks.
	ScheduleErr error
}

// Parse sets u.Parsed. The unit's spec must be valid.
func (u *Unit) Parse() error { return u.parseAfter(nil) }

// parseAfter reuses the image settings of another unit, which may be nil. The tasks of a workflow often have the same.
func (u *Unit) parseAfter(other *Unit) (err error) {
	if other != nil && bytes.Equal(other.Image, u.Image) {
		u.ImageConfig = other.ImageConfig
	} else {
		u.ImageConfig = api.ParseImageConfig(u.Image)
		u.ImageConfig.Env = nil
	}
	u.fillDefaults()
	if u.Full.Schedule != nil {
		u.Timeline, u.ScheduleErr = interval.NewTimeline(nil, u.Full.Schedule)
	}
	u.Requirements, err = placement.ParseRequirements(u.Full)
	return err
}

func (u *Unit) fillDefaults() {
	u.Full = new(u.Spec.WithImageHealth(u.ImageConfig).WithDefaultsOf(u.Defaults))
}

// WithDefaultsOf returns a parsed unit with the defaults of an edition. It shares Requirements and Timeline with u,
// since no edition changes them.
func (u *Unit) WithDefaultsOf(edition api.DefaultsEdition) *Unit {
	if u.Defaults == edition {
		return u
	}
	other := *u
	other.Defaults = edition
	other.fillDefaults()
	return &other
}

package httpapi

import (
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// zones caches time zones by name, since loading one reads a file.
var zones sync.Map

// loadZone returns a time zone, or nil if the name is empty or unknown.
func loadZone(name string) *time.Location {
	if zone, ok := zones.Load(name); ok {
		return zone.(*time.Location)
	}
	zone, err := time.LoadLocation(name)
	if name == "" || err != nil {
		return nil
	}
	zones.Store(name, zone)
	return zone
}

// intervalOf returns the interval of a workflow's run, nil if it has none.
func intervalOf(r *record.Run) *api.RunInterval {
	if r.Since == 0 {
		return nil
	}
	return new(runInterval(r.Since, r.Instant, loadZone(r.Zone)))
}

// runInterval returns an interval, without a date if zone is nil.
func runInterval(since, through int64, zone *time.Location) api.RunInterval {
	i := api.RunInterval{Start: time.Unix(since, 0).UTC(), End: time.Unix(through, 0).UTC()}
	if zone != nil {
		i.Date, i.Zone = i.Start.In(zone).Format(time.DateOnly), zone.String()
	}
	return i
}

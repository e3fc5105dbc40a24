package sim

import (
	"time"

	mesosapi "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/maintenance"
	operator "github.com/mesos/mesos-go/api/v1/lib/master"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// plannedMaintenance is the master's maintenance schedule, which has at most one machine.
type plannedMaintenance struct {
	host   string
	window placement.Window
}

// toggleMaintenance plans the maintenance of a machine within the next hour, or cancels it.
func (w *world) toggleMaintenance() {
	var next plannedMaintenance
	var schedule maintenance.Schedule
	if w.planned.host == "" {
		a, from := w.pickBusyAgent(), w.now.Add(w.randDuration(pick(w, time.Minute, time.Hour)))
		next = plannedMaintenance{a.host, placement.Window{From: from.UnixMilli()}}
		schedule.Windows = []maintenance.Window{{
			MachineIDs:     []mesosapi.MachineID{{Hostname: new(a.host), IP: &a.ip}},
			Unavailability: mesosapi.Unavailability{Start: mesosapi.TimeInfo{Nanoseconds: from.UnixNano()}},
		}}
	}
	resp := w.model.Operate(w.now, &operator.Call{Type: operator.Call_UPDATE_MAINTENANCE_SCHEDULE,
		UpdateMaintenanceSchedule: &operator.Call_UpdateMaintenanceSchedule{Schedule: schedule}})
	w.trace("operator: maintenance %v: %d %s", next, resp.Code, resp.Text)
	if resp.Code == 200 {
		w.planned = next
	}
}

// barredFor corrects the translator, which compares maintenance with the real clock.
func barredFor(window placement.Window, translated placement.Barred) placement.Barred {
	switch {
	case translated > placement.BarredMaintenance:
		return translated
	case window.From != 0:
		return placement.BarredMaintenance
	}
	return placement.BarredNot
}

// completeList adds what the driver learns from other calls: the maintenance schedule, and the agents' flags.
func (w *world) completeList(list core.Agents) {
	for i := range list.Agents {
		a := &list.Agents[i]
		a.Images, a.Maintenance = w.byHost[a.Host].images, placement.Window{}
		if a.Host == w.planned.host {
			a.Maintenance = w.planned.window
		}
		a.Barred = barredFor(a.Maintenance, a.Barred)
	}
}

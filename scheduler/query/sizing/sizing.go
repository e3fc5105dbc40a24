// Package sizing recommends the resources of a job from its past usage. It only advises: nothing is resized.
package sizing

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage/rollup"
)

const (
	// ServiceWindow is how far back a service is judged, in ms. It includes the weekly peak. RunWindow is longer, since
	// many crons run only once a week.
	ServiceWindow, RunWindow = 7 * rollup.Day, 30 * rollup.Day
	// There is no advice from less than minObserved of a service or minRuns of other jobs, and it is provisional below
	// enoughObserved or enoughRuns.
	minObserved, enoughObserved = 10 * rollup.Minute, rollup.Day
	minRuns, enoughRuns         = 3, 20
	// recentDeploy is how long advice on a service is provisional after a deploy.
	recentDeploy = rollup.Hour
	// headroom is the factor by which a suggestion exceeds peak usage. minSavingRatio is the smallest ratio of request
	// to suggestion that is worth a change.
	headroom, minSavingRatio = 1.25, 1.5
	// CPUs are suggested in steps of 1/cpuSteps. minMemory is the least memory that is suggested.
	cpuSteps, minMemory = 20, 16 * api.MiB
)

// Job is a job to advise on.
type Job struct {
	Record     *record.Job
	Spec       *api.Spec // of its current deploy, with defaults
	DeployedAt int64
	// NewRuns is how many of the measured runs are known to have ended after DeployedAt.
	NewRuns float64
	// HasUnknownPeak is true if the executor of a running instance does not report the true peak of its memory.
	HasUnknownPeak bool
	// Before is nil unless the job has an update.before without resources of its own.
	Before *Before
	// IsBefore is true if the job runs an update.before that has resources of its own.
	IsBefore bool
}

func (j Job) isService() bool { return j.Spec.Kind == api.KindService }

// Window returns how far back the job is judged, in ms.
func (j Job) Window() int64 {
	if j.isService() {
		return ServiceWindow
	}
	return RunWindow
}

// Advise returns smaller resources for the job, or nil if the saving would be small. isMeasured is false if there are
// too few measurements to tell. If the peak of its memory is unknown, that stays as it is, and the note says why.
func (j Job) Advise(s *rollup.Sums, period rollup.Period) (w *api.Waste, isMeasured bool) {
	w = &api.Waste{Job: j.Record.Key, Kind: j.Spec.Kind, Tasks: int(s.Runs),
		Measured: api.Duration(time.Duration(s.Observed) * time.Millisecond)}
	peakCPUs := s.PeakCPUs
	concurrency := s.DefaultTime / float64(max(period.To-max(period.Since, j.Record.CreatedAt), 1))
	switch {
	case j.isService() && s.Observed < float64(minObserved), !j.isService() && s.Runs < minRuns:
		return nil, false
	case j.Record.Paused:
		return nil, true
	case j.isService():
		// Instances that never last beyond their startup have no peak.
		peakCPUs, concurrency = max(peakCPUs, s.UsedCPU/s.MeasuredTime), float64(j.Record.Instances)
		w.Tasks = int(math.Round(s.MeasuredTime / s.Observed))
	}
	w.Used = api.Used{CPUs: math.Round(peakCPUs) / 1000, Memory: api.Bytes(s.PeakMemory) * api.MiB}
	smaller := *j.Spec
	smaller.Resources = j.suggest(w.Used)
	if j.Spec.Needs() == smaller.Needs() || concurrency == 0 {
		return nil, true
	}
	remarks := j.remarks(s, w.Used)
	if reason := j.unknownPeak(s); reason != "" && smaller.Resources.Memory != j.Spec.Resources.Memory {
		smaller.Resources.Memory, smaller.Resources.Max.Memory = j.Spec.Resources.Memory, j.Spec.Resources.Max.Memory
		remarks = append(remarks, "its memory is unchanged, because "+reason)
	}
	before, after := j.Spec.Needs(), smaller.Needs()
	w.Asked = api.Resources{CPUs: before.CPUs, Memory: before.Memory}
	w.Write = api.Resources{CPUs: smaller.Resources.CPUs, Memory: smaller.Resources.Memory}
	w.Wasted = api.Resources{CPUs: roundCPUs((before.CPUs - after.CPUs) * concurrency),
		Memory: api.Bytes(float64(before.Memory-after.Memory)*concurrency) / api.KiB * api.KiB}
	w.Line = j.line(smaller.Resources)
	var doubts []string
	if before != after {
		doubts = j.doubts(s, period)
	}
	w.Provisional, w.Note = len(doubts) > 0, strings.Join(append(doubts, remarks...), "; ")
	return w, true
}

func roundCPUs(n float64) float64 { return math.Round(n*1000) / 1000 }

// scalesOnCPU reports whether the autoscaler's target is a share of the requested CPUs. With a smaller request, it
// would only start more instances.
func (j Job) scalesOnCPU() bool { return j.Spec.Autoscale != nil && j.Spec.Autoscale.CPU != "" }

// suggest returns the job's own resources for a task's peak usage. Mesos limits a task as a whole, so the requests of
// its sidecars, which stay as they are, cover part of the peak.
func (j Job) suggest(peak api.Used) api.Resources {
	sidecars := (&api.Spec{Sidecars: j.Spec.Sidecars}).Needs()
	own, before, smaller := j.Spec.Resources, j.Spec.Needs(), *j.Spec
	smaller.Resources.CPUs = max(roundCPUs(math.Ceil(peak.CPUs*headroom*cpuSteps)/cpuSteps-sidecars.CPUs), 1.0/cpuSteps)
	smaller.Resources.Memory = max(memoryFor(peak.Memory, j.Spec), j.beforeMemory())
	after, out := smaller.Needs(), own
	if before.CPUs >= after.CPUs*minSavingRatio && !j.scalesOnCPU() {
		out.CPUs = smaller.Resources.CPUs
	}
	if before.Memory.Mebi() >= after.Memory.Mebi()*minSavingRatio && j.Spec.AutoMemory == nil {
		out.Memory = smaller.Resources.Memory
	}
	// A maximum that is not given is the job's own amount. Runs must be able to request as much as before.
	if own.Max != (api.MaxResources{}) && out.CPUs != own.CPUs {
		out.Max.CPUs = cmp.Or(own.Max.CPUs, own.CPUs)
	}
	if own.Max != (api.MaxResources{}) && out.Memory != own.Memory {
		out.Max.Memory = cmp.Or(own.Max.Memory, own.Memory)
	}
	return out
}

// line returns resources as a line of a job file.
func (j Job) line(r api.Resources) string {
	text := amounts(r.CPUs, r.Memory, r.Disk, r.GPUs)
	if j.Spec.AutoMemory != nil && r.Memory == api.DefaultFirstMemory {
		text = strings.Replace(text, "memory: "+r.Memory.String(), "memory: auto", 1)
	}
	if m := r.Max; m != (api.MaxResources{}) {
		text += ", max: {" + amounts(m.CPUs, m.Memory, m.Disk, m.GPUs) + "}"
	}
	return "resources: {" + text + "}"
}

// amounts formats the amounts that are not zero as the fields of a YAML mapping.
func amounts(cpus float64, memory, disk api.Bytes, gpus int) string {
	var fields []string
	add := func(name string, value any, isSet bool) {
		if isSet {
			fields = append(fields, fmt.Sprintf("%s: %v", name, value))
		}
	}
	add("cpus", cpus, cpus != 0)
	add("memory", memory, memory != 0)
	add("disk", disk, disk != 0)
	add("gpus", gpus, gpus != 0)
	return strings.Join(fields, ", ")
}

// doubts returns the reasons why advice is provisional.
func (j Job) doubts(s *rollup.Sums, period rollup.Period) (all []string) {
	if !j.isService() {
		if s.Runs < enoughRuns {
			all = append(all, fmt.Sprintf("fewer than %d runs were measured", enoughRuns))
		} else if s.RunsWithPeak >= minRuns && s.RunsWithPeak < enoughRuns {
			all = append(all, fmt.Sprintf("the peak memory of fewer than %d runs is known", enoughRuns))
		}
		if j.DeployedAt > max(j.Record.CreatedAt, period.From) && j.NewRuns < min(s.Runs, enoughRuns) {
			all = append(all, "too few runs were measured since its last deploy, which may need more than earlier ones")
		}
		return all
	}
	if s.Observed < float64(enoughObserved) {
		all = append(all, "less than a day was measured, which may miss the daily peak")
	} else if known := observedWithPeak(s); known >= float64(minObserved) && known < float64(enoughObserved) {
		all = append(all, "its peak memory is known for less than a day")
	} else if period.To-j.DeployedAt < recentDeploy {
		all = append(all, "it was deployed in the last hour, so most measurements are of earlier deploys")
	}
	if s.MeasuredTime < s.TaskTime/2 {
		all = append(all, "most of its instances' time was not measured")
	}
	return all
}

// remarks explains what the advice leaves out.
func (j Job) remarks(s *rollup.Sums, peak api.Used) (all []string) {
	if j.IsBefore {
		all = append(all, "the line belongs in update.before of its service")
	}
	if j.beforeMemory() > memoryFor(peak.Memory, j.Spec) {
		all = append(all, fmt.Sprintf("the memory is for update.before, which used %s: with update.before.resources, "+
			"the instances can have less", j.Before.PeakMemory))
	}
	if j.scalesOnCPU() {
		all = append(all, "its CPUs are unchanged, because autoscale.cpu is a share of them")
	}
	if len(j.Spec.Sidecars) > 0 {
		all = append(all, "its sidecars are included in the usage, and keep their resources")
	}
	if s.DefaultTime < s.TaskTime {
		all = append(all, "runs with resources of their own are left out")
	}
	return all
}

package api

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
)

// MaxResources are the largest amounts that a run may request.
type MaxResources struct {
	CPUs float64 `json:"cpus,omitempty"` // Maximum CPU cores. By default it is `resources.cpus`.
	// Maximum memory. By default it is `resources.memory`, or `auto_memory.max`.
	Memory Bytes `json:"memory,omitempty" otherwise:"ram"`
	Disk   Bytes `json:"disk,omitempty"` // Maximum disk space. By default it is `resources.disk`.
	GPUs   int   `json:"gpus,omitempty"` // Maximum GPUs. By default it is `resources.gpus`.
}

// RunResources are the amounts that one run requests in place of its job's `resources`, up to `resources.max`. It has
// the job's amounts of the others. Sidecars keep theirs.
type RunResources struct {
	CPUs   *float64 `json:"cpus,omitempty"`   // CPU cores, in steps of 0.001
	Memory *Bytes   `json:"memory,omitempty"` // memory, which `auto_memory` does not change
	Disk   *Bytes   `json:"disk,omitempty"`   // disk space of the sandbox
	GPUs   *int     `json:"gpus,omitempty"`   // whole GPUs
}

// Set parses one amount. Its name is cpus, memory, disk or gpus.
func (r *RunResources) Set(name, text string) (err error) {
	switch text = strings.TrimSpace(text); name {
	case "cpus":
		cpus, parseErr := strconv.ParseFloat(text, 64)
		if parseErr != nil || !(cpus >= minCPUs && cpus <= maxCPUs) {
			return fmt.Errorf("%q is not a number of CPUs from %v to %d", strict.Shorten(text), minCPUs, maxCPUs)
		}
		r.CPUs = &cpus
	case "memory":
		r.Memory, err = parseSize(text)
	case "disk":
		r.Disk, err = parseSize(text)
	case "gpus":
		r.GPUs, err = parseCount(text)
		if err != nil {
			err = fmt.Errorf("%q is not a whole number of GPUs", strict.Shorten(text))
		}
	default:
		err = fmt.Errorf("%q is not a resource: it must be cpus, memory, disk or gpus", strict.Shorten(name))
	}
	return err
}

func parseSize(text string) (*Bytes, error) {
	b, err := parseLimit(text)
	if errors.Is(err, errNoUnit) {
		err = fmt.Errorf("%q has no unit: write it as 512MiB or 8GiB", strict.Shorten(text))
	}
	return b, err
}

// String lists the amounts that are set, as in cpus=4,memory=8GiB. It returns "" for nil.
func (r *RunResources) String() string {
	if r == nil {
		return ""
	}
	return (&Allowance{CPUs: r.CPUs, Memory: r.Memory, Disk: r.Disk, GPUs: r.GPUs}).String()
}

// Or returns the amounts of r, and those of other that r does not set. Both may be nil. It returns nil if no amount is
// set.
func (r *RunResources) Or(other *RunResources) *RunResources {
	a, b := cloneOrNew(r), cloneOrNew(other)
	a.CPUs, a.Memory = cmp.Or(a.CPUs, b.CPUs), cmp.Or(a.Memory, b.Memory)
	a.Disk, a.GPUs = cmp.Or(a.Disk, b.Disk), cmp.Or(a.GPUs, b.GPUs)
	if *a == (RunResources{}) {
		return nil
	}
	return a
}

// With returns the resources of a run that requests own, which may be nil. The result has no Max.
func (r Resources) With(own *RunResources) Resources {
	own = cloneOrNew(own)
	return Resources{CPUs: *cmp.Or(own.CPUs, &r.CPUs), Memory: *cmp.Or(own.Memory, &r.Memory),
		Disk: *cmp.Or(own.Disk, &r.Disk), GPUs: *cmp.Or(own.GPUs, &r.GPUs)}
}

// Largest returns the amounts of Max, and those of r that Max leaves out. The result has no Max.
func (r Resources) Largest() Resources {
	m := r.Max
	return Resources{CPUs: cmp.Or(m.CPUs, r.CPUs), Memory: cmp.Or(m.Memory, r.Memory), Disk: cmp.Or(m.Disk, r.Disk),
		GPUs: cmp.Or(m.GPUs, r.GPUs)}
}

// RunLimits returns the largest amounts that a run of a spec with defaults may request.
func (s *Spec) RunLimits() Resources {
	limits := s.Resources.Largest()
	if s.AutoMemory != nil && s.Resources.Max.Memory == 0 {
		limits.Memory = max(limits.Memory, s.AutoMemory.Max-s.SidecarResources().Memory)
	}
	return limits
}

// CheckRunResources returns the problems of the resources that a run of a spec with defaults requests. Their locations
// have the form "resources.cpus".
func (s *Spec) CheckRunResources(own *RunResources) []ProblemField {
	if own == nil {
		return nil
	}
	var p problems
	r, limits := s.Resources.With(own), s.RunLimits()
	p.checkCPUs("resources.cpus", r.CPUs)
	p.checkBytes("resources.memory", r.Memory, MiB, maxMemory)
	if r.Disk != s.Resources.Disk { // 0 would lift the job's limit
		p.checkBytes("resources.disk", r.Disk, MiB, maxDisk)
	}
	p.checkRange("resources.gpus", r.GPUs, 0, maxGPUs)
	switch {
	case len(p) > 0:
	case s.IsStateful():
		p.forbid(r != s.Resources, "resources", "the job's resources are reserved with its persistent volume")
	default:
		if limits.Disk == 0 && r.Disk > 0 {
			p.add("resources.disk", r.Disk.String(), "is %s, but the job neither reserves nor limits disk space: "+
				"leave it out, or deploy the job with resources.max.disk", r.Disk)
			r.Disk = 0
		}
		for _, e := range r.excesses(limits) {
			p.add("resources."+e.name, e.amount, "is %s, but the job allows at most %s: request less, or deploy it "+
				"with a larger resources.max.%s", e.amount, e.limit, e.name)
		}
	}
	return p
}

// excess is an amount that is above its limit, formatted.
type excess struct{ name, amount, limit string }

func (r Resources) excesses(limits Resources) (all []excess) {
	add := func(name string, amount, limit any) {
		all = append(all, excess{name, fmt.Sprint(amount), fmt.Sprint(limit)})
	}
	if r.CPUs > limits.CPUs {
		add("cpus", r.CPUs, limits.CPUs)
	}
	if r.Memory > limits.Memory {
		add("memory", r.Memory, limits.Memory)
	}
	if r.Disk > limits.Disk {
		add("disk", r.Disk, limits.Disk)
	}
	if r.GPUs > limits.GPUs {
		add("gpus", r.GPUs, limits.GPUs)
	}
	return all
}

// checkMaxResources checks resources.max.
func (p *problems) checkMaxResources(s Spec) {
	const at = "resources.max"
	m, before := s.Resources.Max, len(*p)
	switch {
	case m == MaxResources{}:
		return
	case s.Kind == KindService:
		p.add(at, nil, "does not apply: it limits what a run may request, and a service has no runs")
		return
	case s.IsStateful():
		p.add(at, nil, "does not apply: fixed resources are reserved with a persistent volume")
		return
	}
	if m.CPUs != 0 {
		p.checkCPUs(at+".cpus", m.CPUs)
	}
	if m.Memory != 0 {
		p.checkBytes(at+".memory", m.Memory, MiB, maxMemory)
	}
	if m.Disk != 0 {
		p.checkBytes(at+".disk", m.Disk, MiB, maxDisk)
	}
	p.checkRange(at+".gpus", m.GPUs, 0, maxGPUs)
	if len(*p) > before {
		return
	}
	for _, e := range s.Resources.excesses(s.Resources.Largest()) {
		p.add(at+"."+e.name, e.limit, "is %s: it must be at least resources.%s, which is %s", e.limit, e.name, e.amount)
	}
	if a := s.AutoMemory; a != nil && m.Memory != 0 && a.Max > s.LargestNeeds().Memory {
		p.add("auto_memory.max", a.Max.String(), "is %s, which is more than resources.max.memory allows: leave it out",
			a.Max)
	}
}

// LargestNeeds is like Needs, for a run that requests all of resources.max.
func (s *Spec) LargestNeeds() Resources { return s.NeedsWith(s.Resources.Largest()) }

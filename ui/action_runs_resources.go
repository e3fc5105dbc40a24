package ui

import (
	"fmt"
	"net/url"
	"reflect"

	"github.com/perigee-sched/perigee/api"
)

// resourceFields returns form fields for the resources that a run may request, and for those that an earlier run has
// requested. earlier may be nil.
func resourceFields(spec *api.Spec, earlier *api.RunResources) (fields []field) {
	if earlier == nil {
		earlier = new(api.RunResources)
	}
	own, limits := spec.Resources, spec.RunLimits()
	add := func(name, label, value string, usual, limit any) {
		if value != "" || !reflect.ValueOf(limit).IsZero() && !spec.IsStateful() {
			fields = append(fields, field{Name: "resources." + name, Label: label, Value: value,
				Help:     fmt.Sprintf("The job has %v. A run may have up to %v.", usual, limit),
				Required: value != ""}) // without a value, the earlier run's would apply
		}
	}
	var memory any = own.Memory
	if spec.AutoMemory != nil {
		memory = "auto"
	}
	add("cpus", "CPUs", textOf(earlier.CPUs), own.CPUs, limits.CPUs)
	add("memory", "Memory", textOf(earlier.Memory), memory, limits.Memory)
	add("disk", "Disk", textOf(earlier.Disk), own.Disk, limits.Disk)
	add("gpus", "GPUs", textOf(earlier.GPUs), own.GPUs, limits.GPUs)
	return fields
}

func textOf[T any](amount *T) string {
	if amount == nil {
		return ""
	}
	return fmt.Sprint(*amount)
}

// parseResources returns the resources in a form, nil if their fields are empty.
func parseResources(form url.Values) (*api.RunResources, error) {
	var own api.RunResources
	for _, name := range []string{"cpus", "memory", "disk", "gpus"} {
		if text := form.Get("resources." + name); text != "" {
			if err := own.Set(name, text); err != nil {
				return nil, fieldError{"resources." + name, err.Error()}
			}
		}
	}
	return own.Or(nil), nil
}

package cli

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
)

// showWaste shows the jobs that request much more than they use. It prints no table, which could cut off the lines to
// paste.
func showWaste(o *output, w *api.WasteReport) error {
	return o.showPart(w, usageExtent(w.More), func() {
		if len(w.Items) == 0 {
			o.println("No job that was measured requests much more than it uses.")
		}
		for n, i := range w.Items {
			if n > 0 {
				o.println()
			}
			printWaste(o, i)
		}
		if w.Unmeasured > 0 {
			o.printf("\n%s too few measurements: a service needs 10 minutes, and another job 3 successful runs.\n",
				english.Plural(w.Unmeasured, "job has", "jobs have"))
		}
	})
}

func printWaste(o *output, w api.Waste) {
	if w.Wasted == (api.Resources{}) && !w.Provisional && w.Note != "" {
		o.printf("%s gets no advice: %s.\n", w.Job, w.Note)
		return
	}
	basis, average := english.Count(w.Tasks, "run"), " on average"
	if w.Kind == api.KindService {
		basis, average = english.Count(w.Tasks, "instance"), ""
		if w.Measured > 0 {
			basis += " for " + shortDuration(w.Measured.Std())
		}
	}
	o.printf("%s requests %s for each task, and used at most %s (%s).\n", w.Job, cpusAndMemory(w.Asked),
		cpusAndMemory(api.Resources{CPUs: w.Used.CPUs, Memory: w.Used.Memory}), basis)
	o.printf("  %s\n", w.Line)
	o.printf("  would free %s%s.\n", cpusAndMemory(w.Wasted), average)
	switch {
	case w.Provisional:
		o.printf("  %s %s.\n", o.paint(yellow, "Provisional:"), w.Note)
	case w.Note != "":
		o.printf("  Note: %s.\n", w.Note)
	}
}

func cpusAndMemory(r api.Resources) string {
	return fmt.Sprintf("%s cpus, %s", formatCores(r.CPUs), formatSize(r.Memory))
}

package httpapi

import (
	"bufio"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// taskMetric is a gauge of each task, omitted if value returns false.
type taskMetric struct {
	name, help string
	value      func(*api.Usage) (float64, bool)
}

var taskMetrics = []taskMetric{
	{"perigee_task_cpus_used", "CPU cores that the task uses.", func(u *api.Usage) (float64, bool) {
		return u.Now.CPUs, true
	}},
	{"perigee_task_cpus_asked", "CPU cores that the task requests, its executor included.",
		func(u *api.Usage) (float64, bool) { return u.Asked.CPUs, true }},
	{"perigee_task_memory_used_bytes", "Resident memory of the task.", func(u *api.Usage) (float64, bool) {
		return float64(u.Now.Memory), true
	}},
	{"perigee_task_memory_asked_bytes", "Memory that the task requests, its executor included.",
		func(u *api.Usage) (float64, bool) { return float64(u.Asked.Memory), true }},
	{"perigee_task_disk_used_bytes", "Disk space of the task's sandbox.", func(u *api.Usage) (float64, bool) {
		if u.Now.Disk == nil {
			return 0, false
		}
		return float64(*u.Now.Disk), true
	}},
	{"perigee_task_disk_asked_bytes", "Disk space that the task requests.", func(u *api.Usage) (float64, bool) {
		return float64(u.Asked.Disk), u.Asked.Disk > 0
	}},
}

// labelEscaper escapes label values for Prometheus's text format.
var labelEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// serveTaskMetrics writes the resource usage of each task in Prometheus's text format. It streams the output,
// because a registry would hold half a million metrics per request with 100,000 tasks.
func (s clusterHandlers) serveTaskMetrics(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	out := bufio.NewWriterSize(w, 64<<10)
	sees := callerOf(r.Context()).sees
	type labelledUse struct {
		labels string
		use    api.Usage
	}
	var all []labelledUse
	s.forEachMeasured(s.Scheduler.View(), &usageInput{}, func(t *record.Task) bool { return sees(t.Job) },
		func(u *resourceUsage) {
			instance := ""
			if t := u.task; t.Run == "" {
				instance = strconv.Itoa(int(t.Instance))
			}
			labels := fmt.Sprintf(`{job="%s",instance_number="%s",task="%s",host="%s"}`,
				labelEscaper.Replace(u.task.Job), instance, labelEscaper.Replace(u.task.Id),
				labelEscaper.Replace(u.task.Host))
			all = append(all, labelledUse{labels, u.report(false)})
		})
	for _, m := range taskMetrics {
		fmt.Fprintf(out, "# HELP %s %s\n# TYPE %s gauge\n", m.name, m.help, m.name)
		for i := range all {
			if value, known := m.value(&all[i].use); known {
				fmt.Fprintf(out, "%s%s %s\n", m.name, all[i].labels, strconv.FormatFloat(value, 'g', -1, 64))
			}
		}
	}
	_ = out.Flush() // the client is gone
}

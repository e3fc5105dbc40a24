package oracle

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// This file generates definitions, and writes them as job files.

var zones = []*time.Location{
	time.UTC, loadZone("Europe/Berlin"), loadZone("America/New_York"), loadZone("Asia/Kolkata"),
}

func loadZone(name string) *time.Location {
	zone, err := time.LoadLocation(name)
	must(err)
	return zone
}

// origins are the days before the clocks change in these zones.
var origins = []string{"2026-03-07", "2026-03-28", "2026-10-24", "2026-10-31"}

func (s *scenario) chance(percent int) bool { return s.rand.IntN(100) < percent }

// pick returns a random choice, or the zero value if there is none.
func pick[T any](s *scenario, choices ...T) (v T) {
	if len(choices) == 0 {
		return v
	}
	return choices[s.rand.IntN(len(choices))]
}

func (s *scenario) randomSchedule() *schedule {
	return &schedule{
		pick(s, 0, 30), pick(s, []int{0}, []int{2}, []int{23}, []int{1, 13}, []int{2, 10, 18}), pick(s, zones...),
	}
}

func (s *scenario) randomItems(n int) []string {
	items := []string{}
	for range n {
		items = append(items, pick(s, "x", "y", "z", "ü 1"))
	}
	return items
}

func (s *scenario) randomTask(name string, earlier []taskSpec) taskSpec {
	if s.hasTeardowns && len(earlier) > 0 && s.chance(30) {
		return s.randomTeardown(name, earlier)
	}
	t := taskSpec{name: name}
	if len(earlier) > 0 && s.chance(85) {
		t.when = pick(s, "", "", "", succeeded, ended, failed)
		t.needs = slices.Compact(
			[]string{pick(s, last(earlier), pick(s, earlier...)).name, pick(s, earlier...).name}[:pick(s, 1, 2)])
		if s.chance(30) {
			t.takes = s.randomSource(earlier)
		}
		if s.chance(25) {
			t.eachFrom = s.randomSource(earlier)
		}
	}
	if t.eachFrom == "" && s.chance(25) {
		t.each = s.randomItems(pick(s, 1, 2, 3))
	}
	if t.isMapped() {
		t.limit = pick(s, 0, 0, 1, 2)
	}
	return t
}

// randomSource returns a task that is not a teardown, except for some invalid definitions.
func (s *scenario) randomSource(earlier []taskSpec) string {
	if s.hasTeardowns && s.chance(98) {
		earlier = filter(earlier, func(t taskSpec) bool { return !t.isTeardown() })
	}
	return pick(s, earlier...).name
}

// randomTeardown returns a teardown. Later tasks are its users, or downstream of it.
func (s *scenario) randomTeardown(name string, earlier []taskSpec) taskSpec {
	t := taskSpec{name: name}
	setups := []string{pick(s, earlier[0].name, s.randomSource(earlier), s.randomSource(earlier))}
	setups = append(setups, s.randomSource(earlier))
	t.undoes = slices.Compact(setups[:pick(s, 1, 1, 1, 2)])
	if s.chance(15) {
		t.needs = []string{pick(s, earlier...).name}
	}
	source := pick(s, t.undoes[0], t.undoes[0], s.randomSource(earlier))
	switch pick(s, "none", "none", "none", "parameter", "parameter", "items", "list") {
	case "parameter":
		t.takes = source
	case "items":
		t.eachFrom = source
	case "list":
		t.each = s.randomItems(2)
	}
	if t.isMapped() {
		t.limit = pick(s, 0, 1)
	}
	return t
}

func (s *scenario) withNewTask(tasks []taskSpec) []taskSpec {
	return append(tasks, s.randomTask(string(rune('a'+len(tasks))), tasks))
}

func (s *scenario) randomTasks(n int) []taskSpec {
	if s.hasTeardowns {
		n += pick(s, 1, 2)
	}
	for {
		var d spec
		for range n {
			d.tasks = s.withNewTask(d.tasks)
		}
		if d.isValid() && some(d.tasks, taskSpec.isTeardown) == s.hasTeardowns {
			return d.tasks
		}
	}
}

func (s *scenario) randomSpec(tasks int, scheduled bool) (d spec) {
	d.tasks = s.randomTasks(tasks)
	d.timeout = pick(s, 0, 0, 0, 433*time.Second, 18433*time.Second)
	if s.chance(40) {
		d.afterCleanup = s.randomChoice()
	}
	if scheduled {
		d.schedule = s.randomSchedule()
		d.overlap = pick(s, "queue", "queue", "allow", "forbid", "replace")
		d.missed = pick(s, "", "skip", "once", "all")
	}
	return d
}

// changeTasks adds, removes or redefines a task, changes its list or a parameter, or renames a teardown.
func (s *scenario) changeTasks(tasks []taskSpec) []taskSpec {
	tasks = slices.Clone(tasks)
	switch n := s.rand.IntN(len(tasks)); {
	case tasks[n].each != nil && s.chance(70):
		tasks[n].each = s.randomItems(pick(s, 2, 3))
	case s.chance(15):
		tasks[n].literal = pick(s, "", "eur", "usd")
	case last(tasks).isTeardown() && s.chance(40):
		tasks[len(tasks)-1].name += "x"
	case s.chance(30):
		return s.withNewTask(tasks)
	case len(tasks) > 1 && s.chance(30):
		return tasks[:len(tasks)-1]
	default:
		tasks[n] = s.randomTask(tasks[n].name, tasks[:n])
	}
	return tasks
}

// randomValues returns random output values for a task.
func (s *scenario) randomValues(r *run, t *task) values {
	v := values{}
	if s.chance(90) {
		v["v"] = pick(s, "", "[]", fmt.Sprint("v", len(s.history)), fmt.Sprint("v", len(s.history)),
			toJSON(s.randomItems(2)), toJSON(s.randomItems(3)))
	}
	downstream := filter(r.tasks, func(d *task) bool { return r.isDownstream(d, t) })
	switch {
	case len(downstream) == 0 || s.chance(75):
	case s.chance(15):
		v["skip"] = pick(s, "typo", r.tasks[0].name)
	case s.chance(25) && !t.isMapped():
		v["skip"] = toJSON([]string{pick(s, downstream...).name, pick(s, downstream...).name})
	default:
		v["skip"] = pick(s, downstream...).name
	}
	return v
}

func (s *schedule) cron() string {
	return fmt.Sprintf("%d %s * * *", s.minute, strings.Trim(toJSON(s.hours), "[]"))
}

func withCommand(o object) object {
	o["command"], o["isolation"], o["resources"] = "true", "fresh", object{"cpus": 0.1, "memory": "32MiB"}
	return o
}

func (t taskSpec) file() object {
	parameters := object{"mode": object{"from": "parameters.mode"}}
	file := object{"parameters": parameters}
	if t.needs != nil {
		file["needs"] = t.needs
	}
	if t.undoes != nil {
		file["undoes"] = t.undoes
	}
	if t.when != "" {
		file["when"] = t.when
	}
	if t.literal != "" {
		parameters["literal"] = object{"value": t.literal}
	}
	if t.takes != "" {
		parameters["in"] = object{"from": t.takes + ".v"}
	}
	if t.eachFrom != "" {
		file["each"] = object{"from": t.eachFrom + ".v"}
	} else if t.each != nil {
		file["each"] = object{"items": t.each}
	}
	if t.limit > 0 {
		file["limit"] = t.limit
	}
	return withCommand(file)
}

func (j *job) file(d spec) object {
	file := object{"job": jobPrefix + j.name, "kind": "cron"}
	if d.schedule != nil {
		schedule := object{"cron": d.schedule.cron(), "zone": d.schedule.zone.String(), "overlap": d.overlap}
		if d.missed != "" {
			schedule["missed"] = d.missed
		}
		if d.overlap == "allow" || d.overlap == "queue" {
			schedule["max_runs"] = maxRuns
		}
		if d.missed == "all" {
			schedule["max_missed"] = maxMissed
		}
		file["schedule"] = schedule
	}
	if j.isCron {
		return withCommand(file)
	}
	tasks := object{}
	for _, t := range d.tasks {
		tasks[t.name] = t.file()
	}
	file["kind"], file["tasks"], file["parameters"] = "workflow", tasks, object{"mode": object{"default": "default"}}
	if d.timeout > 0 {
		file["timeout"] = d.timeout.String()
	}
	if d.afterCleanup != "" {
		file["after_cleanup"] = d.afterCleanup
	}
	if d.after != nil {
		file["after"] = []object{{"job": jobPrefix + d.after.name, "interval": d.afterInterval}}
	}
	return file
}

func (d spec) String() string {
	text := fields("timeout", d.timeout, "after", d.afterInterval, "overlap", d.overlap, "missed", d.missed,
		"after-cleanup", d.afterCleanup)
	if d.schedule != nil {
		text += fmt.Sprintf(" %q %s", d.schedule.cron(), d.schedule.zone)
	}
	for _, t := range d.tasks {
		text += "\n\t" + t.name + ":" + fields("undoes", t.undoes, "needs", t.needs, "when", t.when, "takes", t.takes,
			"each", t.each, "each", t.eachFrom, "limit", t.limit, "literal", t.literal)
	}
	return text
}

// fields formats pairs of names and values, without the empty ones.
func fields(pairs ...any) (text string) {
	for pair := range slices.Chunk(pairs, 2) {
		if v := fmt.Sprint(pair[1]); !slices.Contains([]string{"", "[]", "0", "0s", "false"}, v) {
			text += fmt.Sprintf(" %s=%s", pair[0], v)
		}
	}
	return text
}

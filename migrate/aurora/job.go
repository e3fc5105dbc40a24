package aurora

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

// Job is a job of Aurora with its latest update.
type Job struct {
	configuration
	cluster string
	file    string          // configuration file; empty for a job of a running Aurora
	groups  []group         // configurations of its instances, if they differ
	update  *updateSettings // nil if unknown

	// The JSON that the job was read from: a Job of a file, or a JobConfiguration and JobUpdateSettings.
	clientSource, thriftSource, updateSource json.RawMessage
}

// translator holds the state of one job's translation.
type translator struct {
	*migrate.Job
	configuration
	task    taskConfig
	thermos thermosJob
	ports   map[string]string // Aurora port name, or number of a static port, to Perigee port name
}

// translate converts the job to a Perigee job. team and stage replace its role and environment if they are given.
func (a *Job) translate(team, stage string) *migrate.Job {
	if team == "" {
		team = keySegment(a.Key.Role)
	}
	if stage == "" {
		stage = keySegment(a.Key.Environment)
	}
	from := a.cluster + "/" + a.Key.String()
	if a.file != "" {
		from += " in " + a.file
	}
	j := &migrate.Job{From: from, Spec: &api.Spec{Job: team + "/" + stage + "/" + keySegment(a.Key.Name)}}
	t := &translator{Job: j, configuration: a.configuration}
	if err := json.Unmarshal(a.Task, &t.task); err != nil {
		t.AddNote(migrate.Missing, "taskConfig", "cannot be read: %v", err)
	}
	t.AddFindings(a.findings(t.task))
	t.setKind()
	t.setResources()
	t.setTask()
	t.setPlacement()
	if t.Spec.Kind == api.KindService {
		t.setAnnounce()
		t.setUpdate(a.update)
		t.setAvailability()
	} else {
		t.reportServiceSettings()
	}
	t.reportMissingChecksums()
	t.reportTemplates()
	t.ReportSecrets(nil)
	t.ReportMesosVariables()
	if t.Spec.Kind == api.KindCron && a.file == "" {
		t.ReportActiveSchedule("run `aurora cron deschedule " + from + "`")
	}
	return j
}

// setTask translates what runs on the agent.
func (t *translator) setTask() {
	e := t.task.Executor
	runsEntrypoint := e == executorConfig{} && t.task.Container.Docker != nil
	if e.isThermos() && !runsEntrypoint {
		if err := json.Unmarshal([]byte(e.Data), &t.thermos); err != nil {
			t.AddNote(migrate.Missing, "executorConfig.data", "cannot be read: %v", err)
		}
	}
	t.setPorts()
	t.addFetcherURIs()
	if runsEntrypoint {
		t.Spec.User = "" // only Thermos switches to the role
		if t.Spec.Kind != api.KindService {
			t.Spec.Retries = retriesOf(number(t.task.MaxFailures))
		}
	} else {
		t.setProcesses(t.thermos.Task)
		t.setStop()
		t.setHealth()
		t.setLogs()
	}
	t.setContainer()
}

// reportServiceSettings adds notes on the settings that Perigee has only for services.
func (t *translator) reportServiceSettings() {
	if t.thermos.Announce != nil {
		t.AddNote(migrate.Missing, "announce", "only services are announced: make it one if clients look for it")
	}
	if t.task.Availability != nil {
		t.AddNote(migrate.Missing, "sla_policy", "only services have availability.min: make it one if it needs that")
	}
}

var taskTemplate = lazyregexp.New(`\{\{\s*(mesos|thermos|docker)\.[^{}]+\}\}`)

// reportTemplates adds a note for each of Aurora's templates that is left anywhere in the job.
func (t *translator) reportTemplates() {
	text, _ := json.Marshal(t.Spec) // writing the file reports the error
	for _, found := range taskTemplate().FindAllString(string(text), -1) {
		t.AddNote(migrate.Decide, found, "has no value: write one into the job file")
	}
}

// keySegment converts an Aurora name to a segment of a job key. A name of only dots and dashes becomes "unnamed".
func keySegment(old string) string { return cmp.Or(api.NormalizeName(old), "unnamed") }

// setKind sets the job's kind, schedule and instances, and its user, owners and labels.
func (t *translator) setKind() {
	s := t.Spec
	s.User = t.Key.Role
	if t.task.Contact != "" {
		s.Owners = []string{t.task.Contact}
	}
	for _, m := range t.task.Metadata {
		if old, ok := s.Labels[m.Key]; ok && old != m.Value {
			t.AddNote(migrate.Changed, "metadata "+m.Key, "a label has one value, so %q is left out",
				secret.MaskValue(m.Key, old))
		}
		migrate.Put(&s.Labels, m.Key, m.Value)
	}
	switch {
	case t.Cron != "":
		s.Kind = api.KindCron
		s.Schedule = &api.Schedule{Cron: t.Cron, Missed: api.MissedSkip} // Aurora does not catch up after a failover
		if cmp.Or(t.Collision, "KILL_EXISTING") == "KILL_EXISTING" {
			s.Schedule.Overlap = api.OverlapReplace
		}
		t.AddNote(migrate.Changed, "cron_schedule",
			"is in UTC: add schedule.zone if Aurora's schedulers have another -cron_timezone")
	case t.task.IsService:
		s.Kind = api.KindService
		if t.Instances != 1 {
			s.Instances = new(t.Instances)
		}
	default:
		s.Kind = api.KindBatch
	}
	if s.Kind != api.KindService && t.Instances > 1 {
		s.Parameters = map[string]api.Parameter{"instance": {Type: api.ParameterInt, Default: new("0")}}
		advice := "start a run for each with `perigee run JOB --param instance=1`"
		if s.Kind == api.KindCron {
			advice = "only instance 0 runs on schedule: write a job for each of the others, " +
				"or let one run do all the work"
		}
		t.AddNote(migrate.Decide, "instances", "%d tasks ran at a time, and a run is one: %s", t.Instances, advice)
	}
}

// instanceExpr returns the shell expression for the instance number.
func (t *translator) instanceExpr() string {
	switch {
	case t.Spec.Kind == api.KindService:
		return "$PERIGEE_INSTANCE"
	case t.Spec.Parameters != nil:
		return "$PARAM_INSTANCE"
	}
	return "0"
}

func (t *translator) setResources() {
	k := t.task
	r := api.Resources{CPUs: k.CPUs, Memory: api.Bytes(k.Memory) * api.MiB, Disk: api.Bytes(k.Disk) * api.MiB}
	for _, res := range k.Resources { // a scheduler may return both forms
		r.CPUs = cmp.Or(res.CPUs, r.CPUs)
		r.Memory = cmp.Or(api.Bytes(res.Memory)*api.MiB, r.Memory)
		r.Disk = cmp.Or(api.Bytes(res.Disk)*api.MiB, r.Disk)
		r.GPUs += res.GPUs
	}
	t.Spec.Resources = r
	if r.Memory < 128*api.MiB {
		t.AddNote(migrate.Changed, "ram", "Aurora adds 128 MB for Thermos by default, and a small task may have used "+
			"part of that: raise resources.memory if it runs out")
	}
}

// addFetcherURIs converts the Mesos fetcher's URIs to artifacts.
func (t *translator) addFetcherURIs() {
	for _, u := range t.task.URIs {
		a := api.Artifact{URI: u.URI, Name: u.Name}
		if strings.HasPrefix(u.URI, "/") {
			a.URI = "file://" + u.URI
		}
		if !slices.ContainsFunc([]string{"http://", "https://", "file:///"},
			func(scheme string) bool { return strings.HasPrefix(a.URI, scheme) }) {
			t.AddNote(migrate.Missing, "mesos_fetcher_uris",
				"%s is not at an http, https or file address: serve it at one, and add it to artifacts",
				secret.MaskURL(u.URI))
			continue
		}
		if a.Archive() && !u.Extract {
			a.Unpack = new(false)
		}
		t.Spec.Artifacts = append(t.Spec.Artifacts, a)
	}
}

// reportMissingChecksums adds a note if any artifact needs a checksum.
func (t *translator) reportMissingChecksums() {
	if slices.ContainsFunc(t.Spec.Artifacts, func(a api.Artifact) bool { return !strings.HasPrefix(a.URI, "file:") }) {
		t.AddNote(migrate.Decide, "artifacts",
			"they had no checksum: have the build put the output of `sha256sum FILE` beside each, as FILE.sha256")
	}
}

// setLogs sets the log limits. They apply to all processes, so it takes the maximum of the processes' limits.
func (t *translator) setLogs() {
	for _, p := range t.thermos.Task.Processes {
		if l := p.Logger; l.Mode == "rotate" {
			if t.Spec.Logs == nil {
				t.Spec.Logs = new(api.Logs)
			}
			t.Spec.Logs.Size = max(t.Spec.Logs.Size, api.Bytes(l.Rotate.Size.or(100<<20)))
			t.Spec.Logs.Keep = max(t.Spec.Logs.Keep, int(l.Rotate.Backups.or(5))+1)
		}
	}
}

package marathon

import (
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/cron"
	"github.com/perigee-sched/perigee/migrate"
)

// translateMetronome follows Metronome's MarathonImplicits: each run was a Marathon app without ports.
func (s *step) translateMetronome(job value) {
	s.checkFields(job, metronomeSchema)
	run := job.get("run")
	s.Spec.Resources, s.secrets = s.resources(run, marathonAmounts), run.get("secrets")
	if run.has("docker", "ucr") {
		s.setImage(run.get("docker.image").or(run.get("ucr.image.id")), run.has("docker"))
	}
	s.setCommand(run.get("cmd"), run.get("args"))
	s.setUser(run.get("user"))
	s.setNetwork(networksMode(run.get("networks")), run.get("networks"), networkNames(run.get("networks"))...)
	s.addLabels("", job.get("labels"))
	s.describe(job.get("description"))
	s.addArtifacts(run.get("artifacts"))
	s.addVolumes(run.get("volumes"))
	s.setTaskVariables()
	s.setAppVariables(job)
	s.setTemplate("MARATHON_APP_ID", "/"+strings.ReplaceAll(s.From, ".", "/")+"/$(PERIGEE_RUN)")
	s.setResourceVariables("MARATHON_APP_RESOURCE_", run)
	s.addEnv(run.get("env"))
	s.setGrace(run.get("taskKillGracePeriodSeconds"))
	s.addDockerOptions(run.get("docker"))
	for _, c := range run.get("placement.constraints").items() {
		if c.has("value") {
			s.addConstraint(rule{c, c.get("attribute"), c.get("operator"), c.get("value")})
		} else {
			s.note(migrate.Ignored, c, "Metronome ignored it too, since it has no value")
		}
	}
	if run.get("restart.policy").enum("NEVER", "ON_FAILURE") == "ON_FAILURE" {
		s.Spec.Retries = maxFailures
		s.Spec.Restart = &api.Restart{Max: s.seconds(run.get("maxLaunchDelay"), 3600, 7*day)}
	}
	s.setMetronomeTrigger(job)
}

func (s *step) setMetronomeTrigger(job value) {
	for _, dependency := range job.get("dependencies").items() {
		s.parentNames = append(s.parentNames, dependency.get("id"))
	}
	if !job.has("schedules") && len(s.parentNames) == 0 {
		s.note(migrate.Decide, job.get("schedules"), "the file has none, so the job runs only on request; "+
			"if it had some, import /v1/jobs?embed=schedules")
	}
	for _, v := range job.get("schedules").items() {
		if v.get("enabled").flag(true) {
			s.addMetronomeSchedule(v)
		}
	}
}

func (s *step) addMetronomeSchedule(v value) {
	expression, zone := v.get("cron"), v.get("timezone")
	fields := strings.Fields(expression.text())
	if len(fields) == 6 && fields[5] == "*" { // the year
		fields = fields[:5]
	}
	c := api.Schedule{
		Cron: strings.Join(fields, " "), Zone: zone.text(),
		Overlap:  api.Overlap(v.get("concurrencyPolicy").enum("allow", "forbid")),
		Missed:   api.MissedSkip, // a new leader of Metronome schedules from the present
		Deadline: s.seconds(v.get("startingDeadlineSeconds"), 900, 7*day),
	}
	switch _, err := cron.Parse(c.Cron, ""); {
	case len(s.parentNames) > 0:
		s.dropSchedule(expression, "is in addition to dependencies")
	case err != nil || len(fields) != 5:
		s.dropSchedule(expression, "is not one of Perigee's cron expressions, which have no years, W or #")
	case fields[2][0] != '*' && fields[4][0] != '*':
		s.dropSchedule(expression, "needs both the day of the month and the weekday, but in Perigee one is enough")
	case cron.CheckZone(c.Zone) != nil:
		s.dropSchedule(zone, "is not an IANA time zone")
	default:
		s.schedules = append(s.schedules, c)
	}
}

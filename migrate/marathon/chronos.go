package marathon

import (
	"cmp"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

// The defaults of Chronos's flags.
var chronosAmounts = amounts{cpus: 0.1, mem: 128, disk: 256}

const chronosRetryDelay = api.Duration(time.Minute)

// translateChronos follows Chronos's JobDeserializer and MesosTaskBuilder.
func (s *step) translateChronos(job value) {
	s.checkFields(job, chronosSchema)
	spec, container := s.Spec, job.get("container")
	spec.Resources = s.resources(withoutZeros(job, "cpus", "mem", "disk"), chronosAmounts)
	if container.has("image") {
		s.setImage(container.get("image"), container.get("type").enum("DOCKER", "MESOS") == "DOCKER")
	}
	s.setChronosNetwork(container)
	s.setChronosCommand(job)
	s.setUser(job.get("runAsUser"))
	s.addArtifacts(job.get("fetch"), job.get("uris"))
	s.addVolumes(container.get("volumes"))
	s.setChronosVariables(job)
	s.addDockerOptions(container)
	s.addChronosConstraints(job.get("constraints"))
	s.setChronosOwners(job)
	s.describe(job.get("description"))

	spec.Retries = int(s.clamp(job.get("retries"), 2, 0, maxFailures))
	spec.Restart = &api.Restart{Min: chronosRetryDelay, Max: chronosRetryDelay}
	if limit := job.get("maxCompletionTime"); limit.number(0) > 0 {
		spec.Timeout = s.seconds(limit, 0, 365*day)
	}
	if job.get("highPriority").flag(false) {
		spec.Priority = 1
	}
	s.isSerial, s.failsSoftly = !job.get("concurrent").flag(false), job.get("softError").flag(false)
	s.setChronosTrigger(job)
}

func (s *step) setChronosNetwork(container value) {
	network := container.get("network")
	names := append(networkNames(container.get("networkInfos")), container.get("networkName"))
	if s.isDocker() {
		s.setNetwork(dockerMode(network), network, names...)
		return
	}
	if dockerMode(network) != modeHost {
		s.note(migrate.Ignored, network, "it applied only to Docker's containerizer")
	}
	for _, name := range names {
		s.JoinNetwork(name.path, name.text())
	}
}

// withoutZeros removes the fields that are 0, which Chronos takes as missing.
func withoutZeros(v value, names ...string) value {
	for _, name := range names {
		if v.get(name).number(1) == 0 {
			v.node = v.node.With(name, v.child(name, nil).node)
		}
	}
	return v
}

func (s *step) setChronosCommand(job value) {
	command, arguments := job.get("command").text(), job.get("arguments")
	words := arguments.texts()
	switch scheme, _, _ := strings.Cut(command, "://"); {
	case scheme != command && (scheme == "http" || scheme == "https" || scheme == "ftp"):
		program := api.Artifact{URI: command}
		s.addArtifact(program, job.get("command"))
		s.Spec.Command = shellLine(append([]string{"./" + program.FileName()}, words...)...)
		if s.Spec.Image != "" {
			s.Spec.Workdir = "."
		}
	case job.get("shell").flag(true):
		s.Spec.Command = strings.Join(append([]string{command}, words...), " ")
	case command == "":
		s.Spec.Command, s.Spec.Args = s.commandOf(arguments, s.Spec.Image != "")
	case s.isDocker():
		s.Spec.Args = migrate.LiteralArgs(append([]string{command}, words...)...)
	default: // for Mesos, the first argument is the program's name
		argv := append([]string{command}, words[min(1, len(words)):]...)
		s.Spec.Command, s.Spec.Entrypoint = programOf(argv, s.Spec.Image)
	}
	if len(words) > 0 {
		s.note(migrate.Decide, arguments, "check `command` or `args`: Chronos's code and its manual disagree on how "+
			"arguments are passed")
	}
}

func (s *step) setChronosVariables(job value) {
	// The first value counts, and Chronos's own come before all.
	variables := job.get("environmentVariables").items()
	for i := len(variables) - 1; i >= 0; i-- {
		s.addText(variables[i].get("name").text(), variables[i].get("value").text(), variables[i])
	}
	s.setTaskVariables()
	s.setTemplate("mesos_task_id", "$(PERIGEE_TASK)")
	s.setLiteral("CHRONOS_JOB_NAME", s.From)
	s.setLiteral("CHRONOS_JOB_OWNER", job.get("owner").text())
	s.setLiteral("CHRONOS_RESOURCE_CPU", javaDouble(s.Spec.Resources.CPUs))
	s.setLiteral("CHRONOS_RESOURCE_MEM", javaDouble(s.Spec.Resources.Memory.Mebi()))
	s.setLiteral("CHRONOS_RESOURCE_DISK", javaDouble(s.Spec.Resources.Disk.Mebi()))
	urgency := migrate.Changed
	if strings.Contains(string(job.encode()), "CHRONOS_JOB_RUN_") {
		urgency = migrate.Missing
	}
	s.AddNote(urgency, "variables", "CHRONOS_JOB_RUN_TIME and CHRONOS_JOB_RUN_ATTEMPT are not set: use the clock, "+
		"and PERIGEE_ATTEMPT")
}

func (s *step) addChronosConstraints(constraints value) {
	for _, c := range constraints.items() {
		switch r, ok := ruleOf(c); {
		case !ok:
		case r.operator.text() == "UNLIKE": // unlike in Marathon, an agent needs the attribute
			s.requireAttribute(r.attribute())
			s.addConstraint(r)
		case r.operator.text() == "LIKE", r.operator.text() == "EQUALS":
			s.addConstraint(r)
		default:
			s.note(migrate.Ignored, c, "Chronos ignored it too: it has only EQUALS, LIKE and UNLIKE")
		}
	}
}

func (s *step) setChronosOwners(job value) {
	for _, owner := range append(strings.Split(job.get("owner").text(), ","), job.get("ownerName").text()) {
		if owner = strings.TrimSpace(owner); owner != "" {
			s.Spec.Owners = append(s.Spec.Owners, owner)
		}
	}
}

func (s *step) setChronosTrigger(job value) {
	switch schedule, parents := job.get("schedule"), job.get("parents").items(); {
	case job.get("disabled").flag(false): // the table reports it
	case len(parents) > 0:
		s.parentNames = parents
		if schedule.text() != "" {
			s.note(migrate.Ignored, schedule, "a job with parents has no schedule, as in Chronos")
		}
	case schedule.text() == "":
		s.note(migrate.Changed, schedule, "Chronos ran it once, when it was added: use `perigee run`")
	default:
		if c, ok := s.isoSchedule(schedule, job.get("scheduleTimeZone")); ok {
			c.Overlap = api.OverlapAllow
			if s.isSerial {
				c.Overlap = api.OverlapForbid
			}
			s.setEpsilon(&c, job.get("epsilon"))
			s.schedules = append(s.schedules, c)
		}
	}
}

// setEpsilon sets how late a run may start. Chronos 3 has no epsilon, and starts one run however late it is.
func (s *step) setEpsilon(c *api.Schedule, epsilon value) {
	if epsilon.text() == "" {
		c.Missed = api.MissedOnce
		return
	}
	p, ok := parsePeriod(epsilon.text())
	if !ok {
		epsilon.failType("an ISO 8601 duration, such as PT15M")
	}
	c.Missed = api.MissedSkip
	c.Deadline = api.Duration(min(cmp.Or(p.length(), time.Second), 7*day))
}

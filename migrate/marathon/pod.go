package marathon

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

func (b *builder) translatePod(pod value) {
	containers := pod.get("containers").items()
	if len(containers) == 0 {
		pod.get("containers").failf("is empty: add a container")
		return
	}
	s, main := b.Spec, mainContainer(containers)
	s.Kind, s.Instances, b.secrets = api.KindService, new(pod.get("scaling.instances").integer(1)), pod.get("secrets")
	process := b.processOf(main)
	s.Image, s.Command, s.Args, s.Resources = process.Image, process.Command, process.Args, *process.Resources
	s.Entrypoint = process.Entrypoint
	b.setUser(main.get("user").or(pod.get("user")))
	b.setShmSize(pod.get("linuxInfo.ipcInfo.shmSize"))
	b.setNetwork(networksMode(pod.get("networks")), pod.get("networks"), networkNames(pod.get("networks"))...)
	b.addLabels("", pod.get("labels"))

	// Unlike in an app, Marathon's variables replace those of the definition.
	b.addEnv(pod.get("environment"))
	b.addEnv(main.get("environment"))
	b.setTaskVariables()
	b.setAppVariables(pod, main.get("labels"))
	b.setLiteral("MARATHON_CONTAINER_ID", main.get("name").text())
	b.setResourceVariables("MARATHON_CONTAINER_RESOURCE_", main.get("resources"))
	for _, c := range containers {
		b.addEndpoints(c.get("endpoints"))
		b.addArtifacts(c.get("artifacts"))
		b.setGrace(c.get("lifecycle.killGracePeriodSeconds"))
	}
	s.Health = b.podHealth(main.get("healthCheck"), s.Image)
	b.addSidecars(pod, main)
	b.addPodVolumes(pod.get("volumes"), containers)
	b.setScheduling(pod.get("scheduling"))
	b.setRole(pod.get("role"), pod.get("scheduling.placement.acceptedResourceRoles"))
}

// mainContainer returns the container that most likely serves: the first with a health check, or else with endpoints.
func mainContainer(containers []value) value {
	i := slices.IndexFunc(containers, func(c value) bool { return c.has("healthCheck") })
	if i < 0 {
		i = slices.IndexFunc(containers, func(c value) bool { return len(c.get("endpoints").items()) > 0 })
	}
	return containers[max(i, 0)]
}

func (b *builder) processOf(c value) api.Sidecar {
	p := api.Sidecar{
		Command: c.get("exec.command.shell").text(), Resources: new(b.resources(c.get("resources"), marathonAmounts)),
	}
	if c.has("image") {
		p.Image = b.imageName(c.get("image.id"))
		b.ReportDefaultRegistry(c.get("image.id").path, p.Image)
	}
	switch argv := c.get("exec.command.argv"); {
	case len(argv.items()) == 0:
	case c.get("exec.overrideEntrypoint").flag(false):
		p.Command, p.Entrypoint = programOf(argv.texts(), p.Image)
	default:
		p.Command, p.Args = b.commandOf(argv, p.Image != "")
	}
	return p
}

func (b *builder) addEndpoints(endpoints value) {
	for _, e := range endpoints.items() {
		p := b.describePort(e)
		p.Container, p.Host = portNumber(e.get("containerPort")), portNumber(e.get("hostPort"))
		if p = b.addPort(p); p.name == "" {
			continue
		}
		name := variableName(p.oldName)
		b.setTemplate("ENDPOINT_"+name, p.listenPort())
		b.setTemplate("EP_HOST_"+name, b.hostPort(p))
		if e.has("containerPort") {
			b.setTemplate("EP_CONTAINER_"+name, p.listenPort())
		}
	}
}

func (b *builder) addSidecars(pod, main value) {
	names := nameSet{api.MainProcess: true, api.LogStdout: true, api.LogStderr: true}
	for _, c := range pod.get("containers").items() {
		if c.path == main.path {
			continue
		}
		p := b.processOf(c)
		// As in a pod, a failure ends all processes, and a success does not.
		p.Name, p.OnExit = names.claim("container", c.get("name").text()), api.ExitJoins
		p.Health = b.podHealth(c.get("healthCheck"), p.Image)
		b.addSidecarEnv(&p, pod.get("environment"), c)
		b.Spec.Sidecars = append(b.Spec.Sidecars, p)
		b.note(migrate.Decide, c, "becomes a sidecar: it starts and must be healthy before %s starts, and shares its "+
			"sandbox, volumes and variables; check that this order works", main.get("name").text())
		if c.get("user").or(pod.get("user")).text() != b.Spec.User {
			b.note(migrate.Missing, c.get("user"), "all processes of a task run as the job's `user`")
		}
		if p.Image == "" && b.Spec.Image != "" {
			b.note(migrate.Missing, c.get("image"), "a sidecar without an image runs in the job's, not on the agent")
		}
	}
}

// addSidecarEnv gives a sidecar its variables: in its command if it has one, or else as those of the whole task.
func (b *builder) addSidecarEnv(p *api.Sidecar, shared, container value) {
	own, exports := container.get("environment"), ""
	for _, env := range []value{shared, own} {
		for name, v := range env.fields {
			current, isLiteral := b.Spec.Env[name]
			current = cmp.Or(current, b.Spec.EnvTemplates[name])
			isTaken := isLiteral || current != "" || b.Spec.Secrets[name].From != ""
			switch {
			case env.path == shared.path && own.node.Field(name) != nil:
			case v.isObject() && b.Spec.Secrets[name].From == b.secretSource(v.get("secret")):
			case !v.isObject() && isTaken && current == v.text():
			case !v.isObject() && isExportable(name) && (p.Command != "" || isTaken && p.Entrypoint != nil):
				exports += "export " + name + "=" + shellLine(v.text()) + "; "
			case isTaken:
				b.note(migrate.Missing, v, "%s gets another container's value: set it in its `command`", p.Name)
			default:
				b.addVariable(name, v)
			}
		}
	}
	if argv := container.get("exec.command.argv"); exports != "" && p.Entrypoint != nil {
		p.Command, p.Entrypoint = "exec "+shellLine(argv.texts()...), nil
		b.note(migrate.Changed, argv, "becomes a `command` that sets its variables, and needs /bin/sh in the image")
	}
	p.Command = exports + p.Command
}

// isExportable reports whether a command may set a variable. A shell cannot set one such as discovery.type.
func isExportable(name string) bool {
	return api.IsShellVariable(name) && (api.CheckVariable(name) == nil || portVariable().MatchString(name))
}

func (b *builder) setScheduling(v value) {
	for _, c := range v.get("placement.constraints").items() {
		b.addConstraint(rule{c, c.get("fieldName"), c.get("operator"), c.get("value")})
	}
	b.setBackoff(v.get("backoff.backoff"), v.get("backoff.backoffFactor"), v.get("backoff.maxLaunchDelay"))
	b.setUpgrade(v.get("upgrade"))
	b.setUnreachable(v.get("unreachableStrategy"))
}

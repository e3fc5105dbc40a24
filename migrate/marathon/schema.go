package marathon

import (
	"slices"

	"github.com/perigee-sched/perigee/migrate"
)

var (
	carried     = migrate.RowsOf(migrate.Carried)
	adapted     = migrate.RowsOf(migrate.Adapted)
	noEffect    = migrate.RowsOf(migrate.NoEffect)
	unsupported = migrate.RowsOf(migrate.Unsupported)
	under       = migrate.Under
)

const (
	stateDetail    = "state of the old scheduler"
	pullDetail     = "a tag is resolved at each deploy, not at each start: deploy again for a new build"
	loginDetail    = "store the registry's login with `perigee secret set TEAM/logins REGISTRY=-`"
	dataDetail     = "Perigee has no external volumes: the data is lost with each task"
	overlayDetail  = "a task joins one network, without labels or groups, and all its ports are published on the agent"
	executorDetail = "Perigee runs the command with its own executor"
	orderDetail    = "services have no order: deploy the others first"
	factorDetail   = "the delay doubles with each failure; with 1, it stays the same"
	checkDetail    = "Perigee has no checks that only report: use `health`"
	optionDetail   = "see [Docker parameters](../migrating/migrate.md#docker-parameters)"
	ruleDetail     = "see [Constraints](#constraints)"
)

// The parts that several formats share.
var (
	resourceRows = carried("cpus mem disk gpus", "`resources`")
	artifactRows = slices.Concat(
		carried("uri extract executable", "`artifacts`"),
		noEffect("cache", "the executor fetches artifacts, so Mesos's cache does not apply", "false"))
	networkRows = under("networks[]",
		carried("mode name", "`network` and `network_name`"),
		unsupported("labels", overlayDetail))
	dockerRows = slices.Concat(
		carried("image", "`image`"),
		adapted("forcePullImage", pullDetail, "false"),
		carried("parameters[].key parameters[].value", optionDetail))
	hostVolumeRows = carried("containerPath hostPath mode", "`volumes`, with an image and absolute paths")
	persistentRows = under("persistent",
		carried("type size", "a persistent volume, which starts empty; a `path` disk becomes the root disk"),
		unsupported("maxSize profileName constraints", "any disk of the type that is large enough may be chosen"))
	timingRows = carried("gracePeriodSeconds delaySeconds intervalSeconds timeoutSeconds maxConsecutiveFailures",
		"`health`")
	upgradeRows     = carried("minimumHealthCapacity maximumOverCapacity", "`update`")
	rolesRows       = carried("acceptedResourceRoles", "`mesos_role`, unless it has `*`: see [Roles](#roles)")
	replacementRows = slices.Concat(
		adapted("killSelection", "scaling down stops the instances with the highest numbers", `"YOUNGEST_FIRST"`),
		carried("unreachableStrategy unreachableStrategy.inactiveAfterSeconds", "`unreachable`"),
		noEffect("unreachableStrategy.expungeAfterSeconds", "one delay applies, that of the replacement", "0"))
	serviceRows = slices.Concat(
		carried("id", "`job`, and the label `marathon.id`"),
		carried("labels", "`labels`, which Mesos tasks and Docker containers carry too"),
		carried("user", "`user`; with Docker, it had no effect"),
		carried("secrets.*.source", "`secrets`; you store the values"),
		adapted("version", "`MARATHON_APP_VERSION` keeps this value in later deploys"),
		adapted("role", "Mesos counts the tasks toward `mesos.role`, or the job's `mesos_role`. Without "+
			"`acceptedResourceRoles`, the job uses no reservation of this role: set `mesos_role` if it needs one",
			`"*"`),
		under("executorResources", noEffect("cpus mem disk", executorDetail)),
		networkRows)
	processRows = slices.Concat(
		unsupported("resourceLimits.cpus resourceLimits.mem",
			"a task has no limits above its `resources`: raise those"),
		unsupported("tty", "tasks have no terminal", "false"),
		under("check", unsupported("exec.command.shell exec.command.argv intervalSeconds timeoutSeconds delaySeconds "+
			"http.path http.scheme", checkDetail)))
	linuxRows = under("linuxInfo",
		unsupported("seccomp.profileName seccomp.unconfined ipcInfo.mode", "the agent's default applies", "false"))
)

package singularity

import (
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/migrate"
)

// rows returns a function that makes a row for each of several paths, which are separated by spaces.
func rows(support migrate.Support) func(paths, detail string, quiet ...string) migrate.Schema {
	return func(paths, detail string, quiet ...string) (s migrate.Schema) {
		for path := range strings.FieldsSeq(paths) {
			s = append(s, migrate.Field{Path: path, Support: support, Detail: detail, Quiet: quiet})
		}
		return s
	}
}

var (
	carried, adapted      = rows(migrate.Carried), rows(migrate.Adapted)
	noEffect, unsupported = rows(migrate.NoEffect), rows(migrate.Unsupported)
)

// below returns rows as the fields of an object.
func below(object string, fields ...migrate.Schema) migrate.Schema {
	s := slices.Concat(fields...)
	for i := range s {
		s[i].Path = object + "." + s[i].Path
	}
	return s
}

// RequestSchema has the fields of SingularityRequest in version 1.5.
var RequestSchema = slices.Concat(
	carried("id", "the job's name, in lower case, and the label `singularity.request`"),
	carried("requestType daemon", "`kind`: `service` for SERVICE and WORKER, `cron` for SCHEDULED, and else `batch`"),
	carried("owners", "`owners`. For e-mails, set up notifications"),
	carried("instances", "`instances`, or for ON_DEMAND `max_running`"),
	carried("schedule quartzSchedule scheduleType", "`schedule.cron`, on the same days, with `missed: once`"),
	carried("scheduleTimeZone", "`schedule.zone`; UTC by default"),
	carried("numRetriesOnFailure", "`retries`"),
	carried("taskExecutionTimeLimitMillis", "`timeout`"),
	carried("loadBalanced", "whether the job has a `balancer`"),
	carried("agentPlacement slavePlacement",
		"`limits: {host: 1}` for the SEPARATE ones, and `per_agent` for SPREAD_ALL_AGENTS"),
	carried("requiredAgentAttributes.* requiredSlaveAttributes.*", "`constraints`"),
	carried("agentAttributeMinimums.*.* slaveAttributeMinimums.*.*", "`min_share`"),
	carried("requiredRole", "`mesos_role`, unless it is `*`: see [Reserved agents](#reserved-agents)"),
	adapted("rackAffinity", "a constraint on the attribute `rackid`"),
	adapted("rackSensitive", "`spread: rackid`. Agents without that attribute get no tasks", "false"),
	adapted("taskPriorityLevel", "`priority`: 100 times the difference from the default level of the request's type"),
	adapted("waitAtLeastMillisAfterTaskFinishesForReschedule",
		"`restart.min`, which doubles with each failure. It does not delay scheduled runs", "0"),
	adapted("skipHealthchecks", "the job has no `health`, from its next deploy on", "false"),
	adapted("maxScale bounceAfterScale", "applies in Singularity's API, but not to `perigee scale`", "false"),
	adapted("group readWriteGroups readOnlyGroups actionPermissions.*",
		"access depends on the job's team: give these groups roles in it"),
	adapted("emailConfigurationOverrides.*", "no e-mails are sent until the team sets up notifications"),
	adapted("scheduledExpectedRuntimeMillis", "slow runs are reported only with `schedule.succeed_within`", "0"),
	adapted("killOldNonLongRunningTasksAfterMillis", "a deploy never stops a run: `timeout` limits all runs"),
	noEffect("allowedAgentAttributes.* allowedSlaveAttributes.*", allowedDetail),
	noEffect("maxTasksPerOffer", "placement considers all agents at once; see `limits`", "0"),
	noEffect("allowBounceToSameHost", "`limits` also apply during a bounce", "false"),
	noEffect("taskLogErrorRegex taskLogErrorRegexCaseSensitive hideEvenNumberAcrossRacks "+
		"hideEvenNumberAcrossRacksHint", "it is for Singularity's e-mails and web pages", "false"),
	noEffect("dataCenter", "each cluster has its own schedulers"),
)

const allowedDetail = "a job uses dedicated agents only if it requires their attribute, or has `dedicated: true`"

const resourceFields = "cpus memoryMb diskMb numPorts"

var uploadRows = below("s3UploaderAdditionalFiles[]", unsupported("filename directory s3UploaderBucket "+
	"s3UploaderKeyPattern s3UploaderFilenameHint s3StorageClass applyS3StorageClassAfterBytes checkSubdirectories "+
	"compressBeforeUpload checkIfOpen", "list the files in `outputs` of a job file", "false"))

// RunSchema has the fields of SingularityRunNowRequest.
var RunSchema = slices.Concat(
	carried("runId", "the run's group"),
	carried("commandLineArgs", "further arguments of the command or the image's entrypoint"),
	carried("envOverrides.*", "the run's `env`"),
	noEffect("message", "runs have no message"),
	noEffect("skipHealthchecks", "these runs have no health checks", "false"),
	noEffect("allowedAgentAttributeOverrides.* allowedSlaveAttributeOverrides.*", allowedDetail),
	unsupported("runAt", "start the run when it is due, or use a schedule", "0"),
	unsupported("runAsUserOverride requiredAgentAttributeOverrides.* requiredSlaveAttributeOverrides.*", sameForRuns),
	below("resources", carried("cpus memoryMb diskMb", "the run's `resources`, up to `resources.max` in a job file, "+
		"which later deploys keep, or raise if they request more. Any run with its own size gets it in `DEPLOY_CPUS` "+
		"and `DEPLOY_MEM`, rounded down as in Singularity. `diskMb` is ignored if the job has no disk limit")),
	noEffect("resources.numPorts", "a run has the ports of its deploy, and is rejected if it needs more", "0"),
	below("extraArtifacts[]", unsupported("uri cache executable extract outputFile", sameForRuns, "false")),
	uploadRows,
)

const sameForRuns = "it is the same for all runs of a job: deploy the change, or use a second request"

// ActionSchema has the fields of the calls that scale, pause, unpause, bounce, delete, kill or skip health checks.
var ActionSchema = slices.Concat(
	carried("instances bounce incremental", "as in Singularity"),
	carried("message", "the reason of a pause, bounce or kill"),
	carried("durationMillis", "when scaling, a pause or skipping ends. A bounce has the deploy's deadline"),
	adapted("skipHealthchecks", "only the call `skip-healthchecks` suspends checks", "false"),
	adapted("killTasks", "a pause always stops the instances of a service, and lets runs finish"),
	adapted("waitForReplacementTask override", "the task stops in the usual way, without waiting", "false"),
	adapted("deleteFromLoadBalancer", "removing a job may delete its service from the load balancer", "true"),
	noEffect("actionId skipEmailNotification", "actions have no IDs or e-mails", "false"),
	below("runShellCommandBeforeKill", unsupported("name options user logfileName", "use `perigee exec` first")),
)

package singularity

import (
	"slices"
)

// DeploySchema has the fields of SingularityDeploy in version 1.5.
var DeploySchema = slices.Concat(
	carried("id requestId", "identify the deploy in Singularity's API. Deploys of job files have numbers"),
	carried("command arguments shell", "`command`, or `args` for the entrypoint of a Docker image"),
	carried("user", "`user`. The default is the stage's own user"),
	carried("env.*", "`env`, or `env_templates` for values with `${TASK_HOST}` and the like"),
	unsupported("taskEnv.*.*", "choose the values by `$INSTANCE_NO` in the command"),
	below("resources", carried(resourceFields, "`resources` and `ports`")),
	carried("labels.* mesosLabels[].key mesosLabels[].value", "`labels`"),
	adapted("taskLabels.*.* mesosTaskLabels.*[].key mesosTaskLabels.*[].value",
		"left out: all instances have the same labels"),
	noEffect("metadata.* version timestamp", "tasks do not see it. Singularity's API returns it"),
	below("uris[]",
		carried("uri extract executable outputFile", "`artifacts`"),
		noEffect("cache", "artifacts are cached by their checksums", "false")),
	adapted("runImmediately", "Singularity's API starts this run; after deploying a job file, use `perigee run`"),
	uploadRows,
	containerRows,
	executorRows,
	healthRows,
	updateRows,
	carried("loadBalancerGroups serviceBasePath loadBalancerPortIndex loadBalancerOptions loadBalancerDomains "+
		"loadBalancerAdditionalRoutes loadBalancerTemplate loadBalancerServiceIdOverride loadBalancerUpstreamGroup",
		"`balancer`"),
)

var containerRows = below("containerInfo",
	carried("type", "how `command` is run. Agents use any containerizer that can run the job"),
	carried("docker.image mesos.image.docker.name", "`image`"),
	carried("docker.privileged", "`privileged`"),
	carried("docker.network", "`network`. A bridge network forwards all ports, also those without a mapping"),
	below("docker.portMappings[]",
		carried("containerPort containerPortType hostPort hostPortType protocol", "`ports`")),
	carried("docker.parameters.* docker.dockerParameters[].key docker.dockerParameters[].value",
		"see [Docker parameters](../migrating/migrate.md#docker-parameters)"),
	adapted("docker.forcePullImage", "the tag is looked up at each deploy, not for each task", "false"),
	noEffect("mesos.image.cached", "each deploy is pinned to the image's digest", "true"),
	below("volumes[]",
		carried("containerPath hostPath mode", "`volumes`; read-only without a mode"),
		unsupported("source.type source.dockerVolume.driver source.dockerVolume.name "+
			"source.dockerVolume.driverOptions.*", "mount the volume on the agents, and name it in `hostPath`")),
	unsupported("mesos.image.type mesos.image.appc.name mesos.image.appc.id", "use a Docker image", `"DOCKER"`),
	carried("networkInfos[].name", "`network_name`"),
	below("networkInfos[]", unsupported("groups portMappings[].hostPort portMappings[].containerPort "+
		"portMappings[].protocol", "a network has no groups, and `docker.portMappings` sets the ports")),
)

const (
	s3Fields    = "name filename md5sum filesize s3Bucket s3ObjectKey targetFolderRelativeToTask isArtifactList"
	ownExecutor = "Perigee has its own executor"
)

var executorRows = slices.Concat(
	adapted("customExecutorCmd", "Perigee's executor replaces `singularity-executor`, and no other. Output goes to "+
		"`stdout` and `stderr`, and no `profile.d` is read. The command runs in `app` if artifacts create it, "+
		"and else in the sandbox or the image's directory"),
	noEffect("customExecutorId customExecutorSource", ownExecutor),
	below("customExecutorResources", noEffect(resourceFields, ownExecutor, "0")),
	below("executorData",
		carried("cmd extraCmdLineArgs", "`command`, or `args` in a Docker image"),
		carried("user", "`user`"),
		carried("sigKillProcessesAfterMillis", "`stop.grace`; 3 minutes by default"),
		carried("maxOpenFiles", "`ulimits.nofile`"),
		below("embeddedArtifacts[]", carried("filename content targetFolderRelativeToTask", "`files`")),
		below("externalArtifacts[]",
			carried("url filename targetFolderRelativeToTask", "`artifacts`, and `setup` for a folder"),
			adapted("md5sum filesize", "not checked: artifacts are verified by SHA-256", "0"),
			unsupported("isArtifactList", "list the artifacts in the deploy", "false")),
		noEffect("externalArtifacts[].name s3Artifacts[].name embeddedArtifacts[].name embeddedArtifacts[].md5sum",
			"it only describes the file"),
		below("s3Artifacts[]",
			carried("s3Bucket s3ObjectKey filename targetFolderRelativeToTask",
				"`artifacts` with an `s3://` URI, and `setup` for a folder"),
			adapted("md5sum filesize", "not checked: artifacts are verified by SHA-256", "0"),
			unsupported("isArtifactList", "list the artifacts in the deploy", "false")),
		below("s3ArtifactSignatures[]",
			unsupported(s3Fields+" artifactFilename", "sign artifacts with minisign or cosign", "false")),
		unsupported("successfulExitCodes", "only 0 is a success: map the others in the command", "[0]"),
		adapted("maxTaskThreads", "not enforced: `ulimits.nproc` limits the threads of a user", "0"),
		noEffect("loggingTag loggingExtraFields.* skipLogrotateAndCompress logrotateFrequency",
			"output is rotated by size; see `logs`", "false"),
		noEffect("preserveTaskSandboxAfterFinish", "agents decide when to remove sandboxes", "false"),
		noEffect("runningSentinel", "Singularity does not use it either")),
)

var healthRows = slices.Concat(
	adapted("healthcheck.uri healthcheckUri",
		"`health.http`. Checks continue after the first success: a task that fails them restarts"),
	carried("healthcheck.portIndex healthcheckPortIndex", "`health.http.port`"),
	carried("healthcheck.portNumber", "`health.http.port`"),
	carried("healthcheck.protocol healthcheckProtocol healthCheckProtocol", "`health.http.scheme`"),
	carried("healthcheck.startupTimeoutSeconds healthcheck.startupDelaySeconds healthcheckMaxTotalTimeoutSeconds",
		"`health.startup`"),
	carried("healthcheck.intervalSeconds healthcheckIntervalSeconds", "`health.interval`"),
	carried("healthcheck.responseTimeoutSeconds healthcheckTimeoutSeconds", "`health.timeout`"),
	carried("healthcheck.maxRetries healthcheckMaxRetries", "`health.failures`, and a longer `health.startup`"),
	carried("healthcheck.failureStatusCodes", "`health.http.fail_at_once`"),
	adapted("healthcheck.healthcheckResultFilePath", "`health.command`: the file must exist while the task runs"),
	adapted("healthcheck.method", "checks use GET", `"GET"`),
	noEffect("healthcheck.startupIntervalSeconds", "there is no separate setting for the startup", "0"),
	adapted("skipHealthchecksOnDeploy", "the job has no `health`, so later tasks are not checked either", "false"),
	carried("considerHealthyAfterRunningForSeconds", "`ready.after`, without a health check"),
)

var updateRows = slices.Concat(
	adapted("deployHealthTimeoutSeconds",
		"`update.deadline`, plus the time for the startup. It counts from the last progress", "0"),
	carried("maxTaskRetries canaryDeploySettings.allowedTasksFailuresPerGroup", "`update.retries`, for each instance"),
	carried("deployInstanceCountPerStep canaryDeploySettings.enableCanaryDeploy "+
		"canaryDeploySettings.instanceGroupSize canaryDeploySettings.canaryCycleCount",
		"`update.batch` or `update.steps`. Without steps, deploys are blue-green"),
	carried("deployStepWaitTimeMs canaryDeploySettings.waitMillisBetweenGroups canaryDeploySettings.acceptanceMode",
		"`bake` of the steps, or `update.keep`. CHECKS is unsupported: use a step's gate"),
	adapted("autoAdvanceDeploySteps", "`update.steps` with `manual: true`, for the current number of instances. "+
		"Singularity 1.5 ignores the field", "true"),
)

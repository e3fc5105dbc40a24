package compose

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
	restartDetail = "a service restarts whenever it exits, even with status 0: for a command that runs once, write " +
		"`kind: batch`"
	orderDetail = "only deploys have an order: `perigee deploy *.yaml` follows the numbers of the files, and waits " +
		"until each job is ready. A task that restarts waits for nothing, so the program must retry"
	pullDetail    = "a tag is resolved at each deploy, not at each start: deploy again for a new build"
	gpuDetail     = "set `resources.gpus`, which needs Mesos's own containerizer and the setting `mesos.gpus`"
	aliasDetail   = "only the job's name resolves; the report names the values that use another"
	noneDetail    = "Perigee has no equivalent: check whether the program needs it"
	storageDetail = "a persistent volume is a new directory on the agent's disk: for other storage, mount it on the " +
		"agents, and use `host`"
	buildDetail = "Perigee builds no images: build and push it before each deploy"
)

// serviceSchema has the fields of a service in the long syntax, to which compose-go converts the short one. A row
// without rows below it stands for all fields inside.
var serviceSchema = slices.Concat(
	carried("image", "`image`"),
	adapted("build", buildDetail),
	adapted("pull_policy pull_refresh_after", pullDetail),
	adapted("platform", "an agent runs the image for its own platform: select agents with `constraints`"),
	carried("command entrypoint", "`args` and `entrypoint`"),
	carried("environment env_file[].path env_file[].format", "`env`, or `secrets`: see [Variables](#variables)"),
	adapted("env_file[].required", "a missing file is reported, and does not stop the import", "true"),
	carried("user working_dir init hostname dns dns_opt dns_search extra_hosts shm_size read_only stop_signal "+
		"stop_grace_period ulimits.*.soft ulimits.*.hard ulimits.* cap_drop", "the field with that meaning"),
	carried("cap_add privileged devices[].source", "`capabilities`, `privileged` and `devices`, which an operator "+
		"must allow"),
	adapted("devices[].target devices[].permissions", "a device keeps its path, and is writable"),
	carried("labels label_file deploy.labels", "`labels`"),
	carried("extends.file extends.service profiles", "applied as in Compose"),

	carried("ports[].target ports[].published ports[].protocol ports[].name", "`ports`; a published port is fixed"),
	unsupported("ports[].host_ip", "**the port is open on all of the agent's addresses**: remove it, or use a firewall",
		`"0.0.0.0"`, `"::"`),
	noEffect("ports[].mode ports[].app_protocol", "a port is forwarded only on the task's own agent", `"ingress"`),
	carried("expose", "fixed `ports`, if another service connects: see [Service names](#service-names)"),
	carried("network_mode", "`network` or `network_name`, except for `service:` and `container:`"),
	adapted("container_name links networks.*.aliases networks.*.use_service_name_alias", aliasDetail),
	noEffect("networks.*.priority networks.*.gw_priority",
		"a task has one network: the first external one, or a bridge"),
	unsupported("networks.*.ipv4_address networks.*.ipv6_address networks.*.link_local_ips networks.*.mac_address "+
		"networks.*.interface_name networks.*.driver_opts mac_address domainname external_links",
		"tasks have no fixed addresses: use their [names in DNS](../users/routing.md#dns)"),
	carried("depends_on.*.condition", "the [order of the files](#order)"),
	adapted("depends_on.*.restart", "a deploy restarts no other job: use `perigee restart`", "false"),
	noEffect("depends_on.*.required", "a service that is not imported is not waited for", "true"),

	carried("volumes[].type volumes[].source volumes[].target volumes[].read_only tmpfs",
		"`volumes` or `files`: see [Volumes](#volumes)"),
	noEffect("volumes[].consistency volumes[].volume.nocopy volumes[].volume.labels volumes[].bind.create_host_path",
		"new volumes are empty, and a directory of the agent must exist", "true"),
	unsupported("volumes[].bind.propagation volumes[].bind.recursive volumes[].bind.selinux volumes[].volume.subpath "+
		"volumes[].image volumes[].tmpfs", "a volume is mounted whole, without options"),
	unsupported("volumes_from", "**nothing is mounted**: jobs share no volumes; make this service a sidecar"),
	under("configs[]", carried("source target uid gid mode", "`files`")),
	under("secrets[]", carried("source uid gid mode", "files of `secrets`, whose values you store"),
		adapted("target", "the file is in `$PERIGEE_SECRETS`")),

	carried("healthcheck.test healthcheck.interval healthcheck.timeout healthcheck.retries healthcheck.disable",
		"`ready`, since Docker does not restart an unhealthy container"),
	adapted("healthcheck.start_period healthcheck.start_interval", "a new instance is checked at `ready.interval`, "+
		"and has until `update.deadline` to pass"),
	adapted("restart deploy.restart_policy.condition", restartDetail, `"always"`, `"unless-stopped"`, `"any"`),
	adapted("deploy.restart_policy.delay deploy.restart_policy.max_attempts deploy.restart_policy.window",
		"restarts never end, and their delay doubles from 1s to 5m: see `restart`"),
	carried("cpus mem_limit deploy.resources.limits.cpus deploy.resources.limits.memory", "`resources`"),
	adapted("mem_reservation deploy.resources.reservations.cpus deploy.resources.reservations.memory",
		"counts only without a limit: Mesos reserves all of `resources`"),
	adapted("cpu_count cpu_percent cpu_period cpu_quota cpu_shares", "is left out: check `resources.cpus`"),
	adapted("memswap_limit mem_swappiness", "tasks have no swap"),
	unsupported("gpus deploy.resources.reservations.devices deploy.resources.reservations.generic_resources",
		gpuDetail),
	carried("scale deploy.replicas deploy.mode", "`instances`; `global` becomes `per_agent`, and a job `kind: batch`"),
	under("deploy.placement",
		carried("constraints preferences[].spread max_replicas_per_node", "`constraints`, `spread` and `limits`. "+
			"`node.labels` are the agents' attributes, and `node.hostname` is `host`")),
	under("deploy.update_config", carried("parallelism order failure_action", "`update`"),
		adapted("delay monitor max_failure_ratio", "a deploy waits until instances are ready: see `ready.after` and "+
			"`update.failures`")),
	adapted("deploy.rollback_config", "a rollback follows `update`"),
	adapted("deploy.endpoint_mode", "DNS has the addresses of all instances' agents; there is no virtual IP",
		`"dnsrr"`),

	adapted("logging", "output goes to files in the sandbox: see `logs`"),
	adapted("tty stdin_open", "a task has no terminal or input, so a shell exits at once: use `perigee exec`", "false"),
	noEffect("attach develop", "it applies only to Compose's command line"),
	unsupported("pre_start post_start pre_stop", "use `setup`, `sidecars`, `stop.http` or `after`"),
	unsupported("annotations blkio_config cgroup cgroup_parent cpu_rt_period cpu_rt_runtime cpuset credential_spec "+
		"device_cgroup_rules group_add ipc isolation models oom_kill_disable oom_score_adj pid pids_limit "+
		"deploy.resources.limits.pids provider runtime security_opt storage_opt sysctls umask use_api_socket "+
		"userns_mode uts", noneDetail, "false"),
)

// triggerSchema has the fields that only the entries of jobs have.
var triggerSchema = under("triggers",
	under("schedule[]", carried("cron timezone concurrency missed_fires", "`schedule` of a cron job")),
	adapted("manual", "`perigee run` can start any cron or batch job", "true"))

// definitionSchema has the top-level fields other than services and jobs.
var definitionSchema = slices.Concat(
	carried("name", "part of the name of an image that Compose builds. `--jobs` names the jobs"),
	carried("include[].path include[].env_file include[].project_directory", "applied as in Compose, for local files"),
	noEffect("version", "Compose ignores it too"),
	under("networks.*",
		carried("external name", "`network_name`, for an external network. Others are not created"),
		noEffect("driver attachable labels enable_ipv4", "the network is not created", `"bridge"`),
		unsupported("internal", "**tasks can reach other hosts**: use a firewall, or `network: none`", "false"),
		unsupported("driver_opts enable_ipv6 ipam", "create the network on the agents, and set `network_name`",
			"false")),
	under("volumes.*",
		carried("name", "a persistent volume is named after the key"),
		noEffect("labels", "volumes have no labels"),
		unsupported("external driver driver_opts", storageDetail, "false", `"local"`)),
	under("configs.*",
		carried("file content environment name external", "`files`; an external one is reported"),
		noEffect("labels", "files have no labels"),
		unsupported("template_driver", "the file is copied unchanged: see `template` in `files`")),
	under("secrets.*",
		carried("file environment name external", "never read: you store the value"),
		noEffect("labels", "secrets have no labels"),
		unsupported("driver driver_opts template_driver", "store the value in Perigee or Vault")),
	unsupported("models", noneDetail),
)

// mesosServiceSchema has the fields of a service that mesos-compose knows.
var mesosServiceSchema = slices.Concat(
	carried("image container_type", "`image` and `containerizer`"),
	carried("command arguments shell", "`command` with `shell`, or else `args`"),
	carried("environment", "`env`; `vault://PATH:FIELD` becomes one of `secrets`"),
	carried("hostname container_name", "`hostname`"),
	carried("privileged cap_add cap_drop labels volumes ulimits.memlock.soft ulimits.memlock.hard "+
		"ulimits.nofile.soft ulimits.nofile.hard", "as in Compose"),
	carried("ports", "`ports`, with assigned ports of the agent, as before. `/http` and the like are TCP"),
	carried("network_mode network", "`network` or `network_name`"),
	unsupported("networks.*.aliases", "tasks have no aliases: use their [names in DNS](../users/routing.md#dns)"),
	adapted("restart", restartDetail, `"always"`),
	adapted("pull_policy", pullDetail),
	noEffect("build depends_on", "mesos-compose ignored it too"),
	under("healthcheck",
		carried("command.value http.port http.path http.scheme tcp.port delay_seconds interval_seconds "+
			"timeout_seconds consecutive_failures grace_period_seconds", "`health`"),
		adapted("http.statuses", "the check passes with 200 to 399")),
	under("deploy",
		carried("replicas resources.limits.cpus resources.limits.memory",
			"`instances` and `resources`; memory is in MiB"),
		carried("placement.constraints placement.attributes", "`constraints`; `unique` becomes `limits`"),
		unsupported("runtime", noneDetail)),
	unsupported("gpus", gpuDetail),
	under("mesos",
		under("fetch[]", carried("value executable extract", "`artifacts`"),
			noEffect("cache", "agents cache artifacts by checksum")),
		adapted("task_name", "tasks are named after the job, also in Mesos-DNS"),
		unsupported("executor", "Perigee runs the command with its own executor")),
)

// mesosDefinitionSchema has the other top-level fields that mesos-compose knows.
var mesosDefinitionSchema = slices.Concat(
	noEffect("version", "mesos-compose ignored it too"),
	carried("networks.*.name networks.*.driver networks.*.external", "`network` or `network_name`"),
	unsupported("volumes.*.driver", storageDetail, `"local"`),
)

package aurora

import (
	"encoding/json"
	"flag"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/migrate"
	"github.com/perigee-sched/perigee/migrate/schematest"
)

var _ = flag.Bool("update", false, "rewrite the tables in the manual")

const baseJob = `{"role": "web", "environment": "devel", "name": "api", "service": true, "instances": 20,
	"task": {"resources": {"cpu": 1, "ram": 67108864}, "processes": [{"name": "side", "cmdline": "./side"},
		{"name": "run", "cmdline": "./run {{thermos.ports[http]}} {{thermos.ports[health]}}"}]}}`

const baseConfiguration = `{"key": {"role": "web", "environment": "devel", "name": "api"}, "instanceCount": 20,
	"settings": {}, "taskConfig": {"isService": true,
		"executorConfig": {"data": "{\"task\": {\"processes\": [{\"cmdline\": \"./run\"}]}}"}}}`

// exampleValues lists, for each value, the last parts of the paths that get it.
var exampleValues = map[string]string{
	`7`: `instances instanceCount max_task_failures maxTaskFailures priority limit delay_secs delaySecs percentage count
		cpu gpu numCpus ramMb diskMb numGpus max_failures min_duration log_size backups max_concurrency interval_secs
		finalization_wait expected_response_code timeout_secs max_consecutive_failures min_consecutive_successes
		graceful_shutdown_wait_secs shutdown_wait_secs batch_size updateGroupSize groupSize watch_secs
		minWaitInInstanceRunningMs max_per_shard_failures max_total_failures maxPerInstanceFailures maxFailedInstances
		pulse_interval_secs blockIfNoPulsesAfterMs`,
	`true`: `production negated extract daemon ephemeral final wait_for_batch_completion waitForBatchCompletion
		autopause_after_batch rollback_on_failure rollbackOnFailure sla_aware slaAware`,
	`false`:           `service isService reschedule`,
	`90`:              `initial_interval_secs`,
	`8388608`:         `ram disk`,
	`[2, 3]`:          `batch_sizes groupSizes`,
	`["side", "run"]`: `order values requestedPorts`,
	`"RO"`:            `volumes[].mode`,
	`"rotate"`:        `logger.mode`,
	`"health"`:        `primary_port`,
	`"8080"`:          `portmap.*`,
}

// exampleContexts has the other fields that the fields with a prefix need.
var exampleContexts = map[string]map[string]string{
	"cron_collision":       {"cron_schedule": `"0 3 * * *"`},
	"cronCollision":        {"cronSchedule": `"0 3 * * *"`},
	"max_task_failures":    {"service": `false`},
	"partition_policy":     {"partition_policy.reschedule": `true`},
	"container.image.":     {"container.image": `{"name": "a", "tag": "1"}`},
	"container.parameters": {"container": exampleDocker},
	"container.docker":     {"container.docker": exampleDocker},
	"container.volumes": {"container": `{"image": {"name": "a", "tag": "1"},
		"volumes": [{"container_path": "/a", "host_path": "/b"}]}`},
	"lifecycle":                      {"lifecycle.http": `{}`},
	"task.processes[].min_duration":  {"task.processes[].daemon": `true`},
	"task.processes[].logger.rotate": {"task.processes[].logger.mode": `"rotate"`},
	"taskConfig.maxTaskFailures":     {"taskConfig.isService": `false`},
	"taskConfig.partitionPolicy":     {"taskConfig.partitionPolicy.reschedule": `true`},
	"taskConfig.container.docker":    {"taskConfig.container.docker": exampleDocker},
	"taskConfig.mesosFetcherUris":    {"taskConfig.mesosFetcherUris[].value": `"/a.tgz"`},
	"taskConfig.constraints": {
		"taskConfig.constraints[]": `{"name": "rack", "constraint": {"value": {"values": ["a"]}}}`,
	},
	"taskConfig.container.mesos": {"taskConfig.container.mesos": `{"image": {"docker": {"name": "a", "tag": "1"}},
		"volumes": [{"containerPath": "/a", "hostPath": "/b"}]}`},
}

const exampleDocker = `{"image": "a", "parameters": [{"name": "user", "value": "app"}]}`

func examplesFor(s migrate.Schema) map[string]schematest.Example {
	all := map[string]schematest.Example{}
	for _, f := range s {
		e := schematest.Example{With: map[string]string{}}
		for value, names := range exampleValues {
			for name := range strings.FieldsSeq(names) {
				if strings.HasSuffix("."+f.Path, "."+name) {
					e.Value = value
				}
			}
		}
		for prefix, with := range exampleContexts {
			if strings.HasPrefix(f.Path, prefix) {
				maps.Copy(e.With, with)
			}
		}
		all[f.Path] = e
	}
	return all
}

// translateReadable fails if an example has the wrong type, which would also change the job.
func translateReadable(t *testing.T, j *Job) []*migrate.Job {
	t.Helper()
	jobs := Translate([]*Job{j}, "", "")
	for _, n := range jobs[0].Notes {
		require.NotContains(t, n.Detail, "cannot unmarshal")
	}
	return jobs
}

func translateClientJob(t *testing.T, object []byte) []*migrate.Job {
	t.Helper()
	j, err := parseClientJob(object)
	require.NoError(t, err)
	return translateReadable(t, j)
}

func translateConfiguration(t *testing.T, object []byte) []*migrate.Job {
	t.Helper()
	var fields map[string]json.RawMessage
	require.NoError(t, json.Unmarshal(object, &fields))
	j := &Job{thriftSource: object, updateSource: fields["settings"]}
	require.NoError(t, json.Unmarshal(object, &j.configuration))
	require.NoError(t, json.Unmarshal(j.updateSource, &j.update))
	return translateReadable(t, j)
}

func TestSchema_EachFieldOfAFile(t *testing.T) {
	t.Parallel()
	schematest.EachField(t, jobSchema, baseJob, examplesFor(jobSchema), translateClientJob)
}

func TestSchema_EachFieldOfAScheduler(t *testing.T) {
	t.Parallel()
	schematest.EachField(t, thriftSchema, baseConfiguration, examplesFor(thriftSchema), translateConfiguration)
}

func TestSchema_EachFieldOfExecutorData(t *testing.T) {
	t.Parallel()
	own := slices.DeleteFunc(slices.Clone(jobSchema), func(f migrate.Field) bool {
		return slices.ContainsFunc(repeatedFields, func(r migrate.Field) bool { return r.Path == f.Path })
	})
	base := schematest.Set(t, []byte(baseConfiguration), "taskConfig.requestedPorts", `["http", "health"]`)
	schematest.EachField(t, own, baseJob, examplesFor(own), func(t *testing.T, object []byte) []*migrate.Job {
		data, err := json.Marshal(string(object))
		require.NoError(t, err)
		return translateConfiguration(t, schematest.Set(t, base, "taskConfig.executorConfig.data", string(data)))
	})
}

func TestSchema_HasTheFieldsThatFilesCanSet(t *testing.T) {
	t.Parallel()
	out, err := exec.Command(python(t), "-B", "testdata/fields.py").CombinedOutput()
	require.NoError(t, err, "%s", out)
	var paths []string
	for _, f := range jobSchema {
		paths = append(paths, f.Path)
	}
	require.ElementsMatch(t, strings.Fields(string(out)), paths)
}

func TestSchema_IsInTheManual(t *testing.T) {
	schematest.InManual(t, "aurora", "Job", jobSchema)
	schematest.InManual(t, "aurora", "JobConfiguration", thriftSchema)
}

package httpapi_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

const shopFile = "job: web/test/shop\nkind: service\nresources: {cpus: 0.05, memory: 32MiB}\n"

func TestCommandLine_LeadsToTheOutputAfterARollback(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const job = "web/test/shop"
		w := begin(t)
		w.mustCLI(shopFile+"command: ./good", "deploy", "-")
		w.mustCLI(shopFile+"command: ./bad\nupdate: {retries: 0}\nready: {after: 1m}", "deploy", "-", "--detach")
		failed := ""
		w.eventually("the new task runs", func() bool {
			page, err := w.Tasks(ctx, client.TaskFilter{Job: job, State: "running"})
			require.NoError(t, err)
			for _, task := range page.Items {
				if task.Deploy == 2 {
					failed = task.ID
				}
			}
			return failed != ""
		})
		w.mesos.write(failed, "logs/stdout", "no database\n")
		w.crash(failed, "shop 1.0")
		w.awaitDeployEnd(job, 2, api.DeployRolledBack)

		for _, args := range [][]string{{"deploy", "show", job}, {"explain", job}} {
			out := w.mustCLI("", args...)
			require.Contains(t, out, "logs/stderr:\n    shop 1.0\n  its last lines in logs/stdout:\n    no database\n")
			require.Contains(t, out, "`perigee logs "+failed+"`")
		}
		require.Contains(t, w.mustCLI("", "logs", failed), "no database")
		plan := w.mustCLI("", "rollback", job, "--to", "2", "--plan")
		require.Regexp(t, `(?s)from deploy 1 to deploy 2.*command +./good → ./bad`, plan)
		require.EqualValues(t, 1, read[api.Job](w, "/v1/jobs/"+job).Deploy)
	})
}

func TestCommandLine_ExplainsACrashLoop(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const job = "web/test/shop"
		w := begin(t)
		w.mustCLI(shopFile+"command: ./serve\nrestart: {min: 2m}", "deploy", "-")
		task := w.awaitRunning(job, 1)[0].ID
		w.mesos.write(task, "logs/stdout", "no database\n")
		w.crash(task, "shop 1.0")
		out := w.mustCLI("", "explain", job)
		require.Contains(t, out, "    no database\n  `perigee logs "+task+"`")
		require.Contains(t, out, "`perigee restart web/test/shop/0` skips the backoff")
		require.Contains(t, w.mustCLI("", "queue"), "does not help: its tasks are in backoff after a failure")
	})
}

func TestCommandLine_WarnsOfACronWithoutItsArtifact(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, s := begin(t), newStore(t)
		s.setStatus("/gone", http.StatusNotFound)
		s.setStatus("/private", http.StatusForbidden)
		file := `{"job": "etl/test/load", "kind": "cron", "schedule": {"cron": "0 3 * * *", "zone": "UTC"}, ` + work +
			", " + artifacts(s.URL+"/there", s.URL+"/private", s.URL+"/gone?token=secret") + "}"
		code, _, errs := w.runCLI(file, "deploy", "-", "--yes")
		require.Zero(t, code, errs)
		require.Contains(t, errs,
			"runs will fail, since artifact "+s.URL+"/gone?token=*** is gone: its store returned 404")
		require.Contains(t, errs, "/private is refused: its store returned 403; runs will fail, unless")
		require.NotContains(t, errs, "/there")
	})
}

func TestCommandLine_NamesTheDeployOfAMigration(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const job, before = "web/test/shop", "web/test/shop--before"
		w := begin(t)
		w.mustCLI(shopFile+"command: ./serve", "deploy", "-")
		var runs []string
		for i, command := range []string{"./one", "./two"} {
			w.mustCLI(shopFile+"command: "+command+"\nupdate: {before: "+command+"}", "deploy", "-", "--detach")
			task := w.awaitRunning(before, 1)[0]
			runs = append(runs, task.Run)
			w.end(task.ID, 0)
			w.awaitDeployEnd(job, uint32(i+2), api.DeploySucceeded)
		}
		require.Regexp(t, runs[1]+".*for deploy 3 of "+job, w.mustCLI("", "run", "list", before))
		_, _, errs := w.runCLI("", "rerun", before+"/"+runs[0], "--plan")
		require.Contains(t, errs, "this runs the update.before of deploy 2 of web/test/shop, not the newest")
		_, _, errs = w.runCLI("", "rerun", before+"/"+runs[1], "--plan")
		require.Contains(t, errs, "this runs the newest update.before")
	})
}

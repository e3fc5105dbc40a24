package containers

import (
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e/program"
)

// celeryApp enqueues one job, which lasts until its worker has begun to shut down.
const celeryApp = `import os, time
from celery import Celery, signals

os.chdir("/tmp")
app = Celery(broker="filesystem://")
app.conf.broker_transport_options = {"data_folder_in": "/tmp", "data_folder_out": "/tmp"}
app.conf.worker_enable_remote_control = False

@app.task
def work():
    os.write(1, b"job started\n")
    while not os.path.exists("stopping"):
        time.sleep(0.05)
    return "job finished"

@signals.worker_ready.connect
def enqueue(**_):
    work.delay()

@signals.worker_shutting_down.connect
def release(**_):
    os.mkdir("stopping")
`

func celeryFinishesItsJob(w *containerWorld) {
	image := program.CeleryImage(w)
	image.Files["/srv/jobs.py"] = celeryApp
	image.Command = strings.Fields("python3 -m celery --app jobs worker --concurrency 1 --loglevel info")
	file := strings.Replace(w.push(api.KindService, image, nil), "64MiB", "256MiB", 1) +
		"ready: {after: 0s}\nstop: {grace: 3m}\n"
	job := w.deployApp(file)
	w.AwaitLine(w.StartCommand("logs", "--follow", job+"/0"), "job started")
	w.deployApp(file + "command: sleep 1000")
	w.Await(job, "the worker has ended", func() bool { return w.AllTasks(job)[0].EndedAt != nil })
	worker := w.AllTasks(job)[0]
	require.Regexp(w, `succeeded in \S+ 'job finished'`, w.Must("logs", "--stderr", worker.ID))
	require.Contains(w, worker.Message, "exited with status 0")
}

func cronLogsThroughPID1(w *containerWorld) {
	job := w.deployApp(w.push(api.KindService, program.CronImage(w), nil) + `
files: {/etc/crontab: "@reboot root echo hello from cron >/proc/1/fd/1\n"}
ready: {after: 0s}
stop: {grace: 3m}
`)
	w.AwaitLine(w.StartCommand("logs", "--follow", job+"/0"), "hello from cron")
	require.Regexp(w, "^stopped: ", w.stopApp().Message, "it ends within the grace period")
}

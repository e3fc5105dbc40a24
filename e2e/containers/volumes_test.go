package containers

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
)

// persistentVolumes nests all kinds of volumes at an image's VOLUME, and changes the user.
func persistentVolumes(w *containerWorld) {
	image := w.tools()
	image.Volumes, image.Files["/db/seed"] = []string{"/db", "/db/sub"}, ""
	require.NoError(w, os.WriteFile(filepath.Join(w.hostDir, "shared"), nil, 0o644))
	text := w.push(api.KindBatch, image, nil) + `
read_only_root: true
volumes:
  - {name: wal, path: /db/tmp/wal, size: 1MiB}
  - {path: /db/tmp}
  - {name: data, path: /db, size: 1MiB}
  - {path: /db/host, host: HOSTDIR}
command: |
  for dir in $PERIGEE_VOLUME_DATA /db/tmp $PERIGEE_VOLUME_WAL; do printf x >>$dir/n; echo $(cat $dir/n); done
  echo /db/s* /db/host/* .perigee-volume-data/*
`
	const files = "/db/s* /db/host/shared .perigee-volume-data/*\n"
	require.Equal(w, "x\nx\nx\n"+files, w.Must("run", w.deployApp(text), "--logs"))
	require.Equal(w, "xx\nx\nxx\n"+files, w.Must("run", w.deployApp(text+"user: app"), "--logs"))
}

func guestsSharePersistentVolumes(w *containerWorld) {
	image := w.registry.PushWithLinks("guest:1", w.tools(), nil)
	for name, head := range map[string]string{"data": e2e.SmallBatch, "/db": e2e.SmallBatch + "image: " + image} {
		job := strings.TrimPrefix(name, "/")
		w.Must("deploy", w.JobFile(job, head+fmt.Sprintf(`
volumes: [{name: data, path: %[1]s, size: 1MiB}]
command: echo main >>%[1]s/log; cat %[1]s/log
sidecars:
  - name: side
    image: %[2]s
    command: "echo side >>%[1]s/log && : >/tmp/up && exec sleep 1000"
    health: {command: {command: test -e /tmp/up}}
after: [{name: last, image: '%[2]s', command: echo hook >>$PERIGEE_VOLUME_DATA/log}]
`, name, image)))
		w.Must("run", w.JobName(job), "--wait")
		require.Equal(w, "side\nmain\nhook\nside\nmain\n", w.Must("run", w.JobName(job), "--logs"))
	}
}

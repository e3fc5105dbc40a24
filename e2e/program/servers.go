package program

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// NginxImage returns an OCI image with the nginx and nginx.conf of Debian's package. Like the official image, it starts
// as root, and reads its servers from /etc/nginx/conf.d.
func NginxImage(t testing.TB) registrytest.Image {
	t.Helper()
	image := ImageWithCommands(t, "/usr/sbin/nginx", "/etc/nginx/nginx.conf", "/etc/nginx/mime.types")
	maps.Copy(image.Files, map[string]string{
		"/etc/passwd":                    "root:x:0:0::/:/bin/sh\nwww-data:x:33:33::/:/bin/sh\n",
		"/etc/group":                     "www-data:x:33:\n",
		"/etc/nginx/conf.d/default.conf": "server { listen 80; return 200 'welcome'; }",
		"/run/":                          "",
		"/var/lib/nginx/":                "",
		"/var/log/nginx/":                "",
	})
	image.Command = []string{"nginx", "-g", "daemon off;"}
	image.User, image.StopSignal, image.OCI = "", "SIGQUIT", true
	return image
}

// postgresEntrypoint initializes the database if there is none, and switches from root to postgres.
const postgresEntrypoint = `set -e
as_postgres="setpriv --reuid=999 --regid=999 --clear-groups"
chown 999 "$PGDATA"
if [ ! -e "$PGDATA/PG_VERSION" ]; then
	$as_postgres initdb --no-sync --auth=trust
	echo "host all all all trust" >>"$PGDATA/pg_hba.conf"
fi
exec $as_postgres "$@"
`

// PostgresImage returns an OCI image with the PostgreSQL of Debian's package, which trusts all clients. Like the
// official image, it has an entrypoint script, a VOLUME and a STOPSIGNAL.
func PostgresImage(t testing.TB) registrytest.Image {
	t.Helper()
	const data = "/var/lib/postgresql/data"
	initdb := testenv.InstalledPath(testenv.File(t, "/usr/lib/postgresql/*/bin/initdb"))
	home := strings.TrimSuffix(initdb, "/bin/initdb")
	image := ImageWithCommands(t, "/bin/sh", "/bin/chown", "/usr/bin/setpriv", "/usr/bin/locale",
		"/usr/share/zoneinfo/UTC", home+"/bin/initdb", home+"/bin/postgres", home+"/lib/plpgsql.so",
		home+"/lib/dict_snowball.so")
	share := "/usr/share/postgresql/" + filepath.Base(home)
	copyTree(t, image.Programs, testenv.File(t, share), share)
	maps.Copy(image.Files, map[string]string{
		"/etc/passwd":    "root:x:0:0::/:/bin/sh\npostgres:x:999:999::/:/bin/sh\n",
		"/entrypoint.sh": postgresEntrypoint,
		data + "/":       "",
	})
	image.Env = []string{"PGDATA=" + data, "PATH=/usr/bin:/bin:" + home + "/bin"}
	image.Entrypoint = []string{"/bin/sh", "/entrypoint.sh"}
	image.Command = []string{"postgres", "-c", "listen_addresses=*", "-k", "/tmp"}
	image.User, image.StopSignal, image.Volumes, image.OCI = "", "SIGINT", []string{data}, true
	return image
}

// CeleryImage returns an image with the Celery of Debian's package. It imports modules from /srv.
func CeleryImage(t testing.TB) registrytest.Image {
	t.Helper()
	image := PythonImage(t, testenv.ImageFile(t, "/usr/lib/python3/dist-packages"))
	for _, name := range []string{"UTC", "tzdata.zi", "zone1970.tab"} {
		image.Programs["/usr/share/zoneinfo/"+name] = testenv.ImageFile(t, "/usr/share/zoneinfo/"+name)
	}
	return image
}

// CronImage returns an image that runs the cron of Debian's package in the foreground.
func CronImage(t testing.TB) registrytest.Image {
	t.Helper()
	image := ImageWithCommands(t, "/bin/sh")
	image.Programs["/usr/sbin/cron"] = testenv.ImageFile(t, "/usr/sbin/cron")
	image.Programs["/lib/pam_permit.so"] = testenv.ImageFile(t, "/lib/*/security/pam_permit.so")
	addLibraries(t, image.Programs)
	for _, group := range []string{"auth", "account", "session"} {
		image.Files["/etc/pam.d/cron"] += group + " required /lib/pam_permit.so\n"
	}
	maps.Copy(image.Files, map[string]string{"/etc/cron.d/": "", "/run/": "", "/var/run/": ""})
	image.Files["/var/spool/cron/crontabs/"] = ""
	image.User, image.Command = "", []string{"cron", "-f"}
	return image
}

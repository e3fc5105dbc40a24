package compose

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/migrate"
)

func TestServiceNames_KnownServerGetsItsPortWithoutCallers(t *testing.T) {
	t.Parallel()
	jobs := importText(t, `services: {redis: {image: "redis:7"}, app: {image: app, restart: always}}`)
	redis := jobs["redis"]
	require.Equal(t, map[string]api.PortMapping{"port-6379": {Container: 6379, Host: 6379}}, redis.Spec.PortMappings)
	require.Contains(t, issuesOf(redis), "**may reach another job**")
	require.Contains(t, issuesOf(redis), "dns.listen")
	require.Less(t, redis.File, jobs["app"].File, "it is deployed first")
	require.Empty(t, issuesOf(jobs["app"]), "Redis calls nobody")
	require.Empty(t, importText(t, `services: {redis: {image: redis}}`)["redis"].Spec.Ports)
}

func TestServiceNames_ClientGetsNoPortOfItsImage(t *testing.T) {
	t.Parallel()
	seed := importText(t, `services:
  seed: {image: postgres, command: psql -f seed.sql}
  app: {image: i, depends_on: [seed]}`)["seed"]
	require.Empty(t, seed.Spec.Ports)
	require.Empty(t, seed.Spec.Volumes)
}

func TestServiceNames_UnknownServiceWithoutCallersNeedsADecision(t *testing.T) {
	t.Parallel()
	jobs := importText(t, `services:
  api: {image: i, restart: always, networks: {default: {aliases: [backend]}}}
  app: {image: i, restart: always}`)
	require.Contains(t, issuesOf(jobs["api"]), "ports: the file does not show that another service connects to it")
	require.Contains(t, issuesOf(jobs["api"]), "the host name `backend` no longer resolves: use `api`")
}

func TestServiceNames_CallsOverUDP(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		variables, callee string
		want              api.Protocol
	}{
		{`A=udp://p:7000`, ``, api.ProtocolUDP},
		{`A_URL=udp://p, A_PORT=7000`, ``, api.ProtocolUDP},
		{`A=udp://p:7000, B=tcp://p:7000`, ``, api.ProtocolBoth},
		{`A=p:7000/udp`, ``, api.ProtocolBoth},
		{`A=p:7000`, `ports: ["7000/udp"]`, api.ProtocolBoth},
		{`A=http://p:7000/udp`, ``, ""},
	} {
		jobs := importText(t, "services: {a: {image: i, environment: ["+c.variables+"]}, p: {image: i, "+c.callee+"}}")
		require.Equal(t, map[string]api.PortMapping{"port-7000": {Container: 7000, Host: 7000, Protocol: c.want}},
			jobs["p"].Spec.PortMappings, "%v", c)
	}
}

func TestNetwork_CallsToTheMachineNeedADecision(t *testing.T) {
	t.Parallel()
	for services, asks := range map[string]bool{
		`a: {image: i, network_mode: host, depends_on: [db]}, db: {image: i, network_mode: host}`: true,
		`a: {image: i, network_mode: host, environment: [DB=localhost:5432]}`:                     true,
		`a: {image: i, environment: [DB=host.docker.internal:5432]}`:                              true,
		`a: {image: i, network_mode: host}`:                                                       false,
		`a: {image: i, environment: [URL=localhost:80]}`:                                          false,
	} {
		issues := issuesOf(importText(t, "services: {"+services+"}")["a"])
		require.Equal(t, asks, strings.Contains(issues, "`constraints: ['host = \"AGENT\"']`"), services)
	}
}

func TestPorts_PublishedPortIsTheVariable(t *testing.T) {
	t.Parallel()
	web := importText(t, `services:
  web: {image: i, ports: ["3000:3000"]}
  metrics: {image: i, command: scrape web:9464}`)["web"]
	d := api.Definition{Spec: *web.Spec, Ports: map[string]uint32{"port-3000": 3000, "port-9464": 9464}}
	require.Equal(t, "3000", d.Variables("")["PORT"])
	require.Contains(t, issuesOf(web), "PORT: the task gets `PORT=3000`")
}

func TestPorts_ConflictsNameTheNumberOfAgents(t *testing.T) {
	t.Parallel()
	jobs := importText(t, `services:
  proxy: {image: i, ports: ["80:80"], environment: [TO=http://web]}
  web: {image: i, scale: 2}`)
	for _, j := range jobs {
		require.Contains(t, issuesOf(j), "proxy, web all need the fixed port 80, so **they need at least 3 agents**")
	}
}

func TestPorts_AdviceFitsAJobThatHasPorts(t *testing.T) {
	t.Parallel()
	jobs, err := importFiles(t, Options{}, map[string]string{
		"compose.yaml": `services: {a: {image: i, ports: ["80:80"]}, b: {image: i}}`})
	require.NoError(t, err)
	dir := t.TempDir()
	_, err = migrate.Write(dir, "Compose", jobs)
	require.NoError(t, err)
	advice := regexp.MustCompile("add the entry `(.*?)` to `ports`").FindStringSubmatch(issuesOf(jobs[0]))
	require.NotNil(t, advice)
	entry := strings.NewReplacer("NAME", "admin", "PORT", "81").Replace(advice[1])

	file := filepath.Join(dir, jobs[0].File)
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	edited := strings.Replace(string(text), "\nports:\n", "\nports:\n  "+entry+"\n", 1)
	require.NoError(t, os.WriteFile(file, []byte(edited), 0o600))
	loaded, err := config.Load(file, config.Options{})
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"admin", "port-80"}, loaded[0].Spec.Ports, edited)
}

func TestSecrets_PasswordsOfCommonServersAreRecognized(t *testing.T) {
	t.Parallel()
	jobs := mustImport(t, Options{}, map[string]string{
		".env": "REDIS_PW=hunter1\nOTHER=hunter2\n",
		"a.env": "DB_PW=hunter3\nREDISCLI_AUTH=hunter4\nDSN=u:hunter5@tcp(x.example.com:3306)/d\n" +
			"PWD=/app\nAUTH_URL=https://example.com\nAUTH_ENABLED=true\nSMTP_AUTH=login\n",
		"compose.yaml": `services:
  a: {image: i, env_file: a.env}
  b: {image: redis, command: "redis-server --requirepass ${REDIS_PW}"}
  c: {image: redis, command: "redis-server --requirepass ${OTHER}"}
  d: {image: redis, command: "sh -c 'redis-server --requirepass $$REDIS_PW'"}`})
	require.Equal(t, map[string]string{"PWD": "/app", "AUTH_URL": "https://example.com", "AUTH_ENABLED": "true",
		"SMTP_AUTH": "login"}, jobs["a"].Spec.Env)
	require.Len(t, jobs["a"].Spec.Secrets, 3)
	require.Contains(t, issuesOf(jobs["b"]), "the job file has the value of REDIS_PW")
	require.Contains(t, issuesOf(jobs["c"]), "command: seems to have a secret")
	require.NotContains(t, issuesOf(jobs["d"]), "secret")
}

func TestRestart_CommandThatMayEndNeedsADecision(t *testing.T) {
	t.Parallel()
	for fields, asks := range map[string]bool{
		`image: i`: true, `image: i, restart: on-failure`: true, `image: i, restart: "on-failure:3"`: true,
		`image: i, deploy: {restart_policy: {condition: any, max_attempts: 3}}`:         true,
		`image: postgres, command: psql -U postgres -f seed.sql`:                        true,
		`image: i, restart: "no", ports: [80]`:                                          true,
		`image: i, command: python manage.py loaddata x, ports: [80]`:                   true,
		`image: i, command: "sh -c 'sleep 1; rails db:seed'", ports: [80]`:              true,
		`image: i, command: node scripts/seed.js, ports: [80]`:                          true,
		`image: i, command: "sh -c './manage.py migrate && gunicorn app'", ports: [80]`: false,
		`image: i, command: serve --migrate --join seed, ports: [80]`:                   false,
		`image: i, restart: unless-stopped`:                                             false,
		`image: i, ports: [80]`:                                                         false,
		`image: postgres, command: -c fsync=off`:                                        false,
		`image: redis, command: sh -c "redis-server --save 1 1"`:                        false,
		`image: i, deploy: {mode: replicated-job}`:                                      false,
	} {
		issues := issuesOf(importText(t, "services: {a: {"+fields+"}}")["a"])
		require.Equal(t, asks, strings.Contains(issues, "restart: **the command runs again"), fields)
	}
}

func TestDeploy_WorkersAndWritersNeverOverlap(t *testing.T) {
	t.Parallel()
	jobs := importText(t, `services:
  worker: {image: i}
  writer: {image: i, ports: [80], volumes: [/srv:/srv]}
  web: {image: i, ports: [80]}`)
	require.Equal(t, &api.Update{StopFirst: true}, jobs["worker"].Spec.Update)
	require.Equal(t, &api.Update{StopFirst: true}, jobs["writer"].Spec.Update)
	require.Nil(t, jobs["web"].Spec.Update)
}

func TestVolumes_DataPersistsOrNeedsADecision(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]string{
		`image: "postgres:17", volumes: [/var/lib/postgresql/data]`:       "/var/lib/postgresql/data",
		`image: "postgres:17-alpine"`:                                     "/var/lib/postgresql/data",
		`image: postgres`:                                                 "/var/lib/postgresql",
		`image: postgres, environment: [PGDATA=/pg]`:                      "/pg",
		`image: mysql, volumes: [./.dbdata:/var/lib/mysql]`:               "/var/lib/mysql",
		`image: redis, command: redis-server --dir /r`:                    "/r",
		`image: redis, command: redis-server --dir /data/r`:               "/data",
		`image: valkey/valkey, command: sh -c "valkey-server --dir '/r'"`: "/r",
		`image: mysql, command: --datadir=/m/`:                            "/m",
		`image: mongo, command: mongod --dbpath /m`:                       "/m",
		`image: postgres, command: postgres -D /pg`:                       "/pg",
		`image: redis, command: sh -c "redis-server --dir $$DIR"`:         "",
		`image: i, volumes: [./.pgdata:/data]`:                            "/data",
		`image: i, read_only: true, volumes: [/state]`:                    "/state",
		`image: postgres, command: /start.sh`:                             "",
		`image: elasticsearch, volumes: [./c:/config:ro, /srv:/logs]`:     "",
		`image: bitnami/redis`:                                            "",
		`image: i, volumes: [/app/node_modules]`:                          "",
	} {
		a := importText(t, "services: {a: {restart: always, "+fields+"}}")["a"]
		if want == "" {
			require.Empty(t, a.Spec.PersistentVolumes(), fields)
			require.Contains(t, issuesOf(a), "add the entry `{name: NAME, ", fields)
			continue
		}
		require.Len(t, a.Spec.PersistentVolumes(), 1, fields)
		require.Equal(t, want, a.Spec.Volumes[0].Path, fields)
	}
	require.Empty(t, issuesOf(importText(t, `services: {a: {image: redis, tmpfs: /data}}`)["a"]))
}

func TestFiles_OversizedJobNamesTheLimit(t *testing.T) {
	t.Parallel()
	large := strings.Repeat("x", api.MaxConfigFile)
	a := mustImport(t, Options{}, map[string]string{"a": large, "b": large, "c": large,
		"compose.yaml": `services: {a: {image: i, volumes: [./a:/a:ro, ./b:/b:ro, ./c:/c:ro]}}`})["a"]
	require.Contains(t, issuesOf(a), "is left out, because the job would be too large")
}

func TestResources_MemoryLeavesRoomForTheHeap(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]api.Bytes{
		`environment: [JAVA_OPTS=-Xms1g -Xmx2g]`: 3 * api.GiB, `command: java -Xmx400M`: 656 * api.MiB,
		`command: node --max-old-space-size=4096`: 6 * api.GiB, `command: java -Xmx2g, mem_limit: 1g`: api.GiB,
	} {
		a := importText(t, "services: {a: {image: i, "+fields+"}}")["a"]
		require.Equal(t, want, a.Spec.Resources.Memory, fields)
	}
}

func TestImage_BuildWithoutARegistryNeedsADecision(t *testing.T) {
	t.Parallel()
	jobs := importText(t, `services: {a: {image: app, build: .}, b: {image: registry.example.com/app, build: .}}`)
	require.Contains(t, issuesOf(jobs["a"]), "it may be someone else's image")
	require.NotContains(t, issuesOf(jobs["b"]), "image")
}

// BenchmarkImport shows that the time is linear in the number of services: 300 take at most 12 times as long as 30.
func BenchmarkImport(b *testing.B) {
	for _, services := range []int{30, 300} {
		text, volumes, env := "services:\n", "volumes:\n", ""
		for i := range services / 3 {
			text += fmt.Sprintf(`  db%[1]d: {image: "postgres:17", volumes: ["data%[1]d:/var/lib/postgresql/data"]}
  api%[1]d:
    image: api
    environment: {DB: "postgres://api:$PASSWORD%[1]d@db%[1]d/shop", CACHE_HOST: db0, CACHE_PORT: 5432}
    volumes: ["/srv/logs:/logs"]
    depends_on: [db%[1]d]
  web%[1]d: {image: web, command: "serve --api http://api%[1]d:8000", ports: ["%[2]d:80"]}
`, i, 9000+i)
			volumes += fmt.Sprintf("  data%d:\n", i)
			env += fmt.Sprintf("PASSWORD%d=hunter%[1]d\n", i)
		}
		b.Run(fmt.Sprint(services, " services"), func(b *testing.B) {
			for b.Loop() {
				jobs, err := importFiles(b, Options{}, map[string]string{"compose.yaml": text + volumes, ".env": env})
				require.NoError(b, err)
				_, err = migrate.Write(b.TempDir(), "Compose", jobs)
				require.NoError(b, err)
			}
		})
	}
}

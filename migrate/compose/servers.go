package compose

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// server has what Compose files seldom say about a common server, because its image and its clients know it.
type server struct {
	port int
	data string // the directory with its data, which the official image declares as a volume; "" if it has no data
}

const (
	postgresData = "/var/lib/postgresql/data"
	varyingData  = "*" // the directory depends on the image's vendor, or on its command
)

// knownServers has common servers by the last part of the image's name.
var knownServers = map[string]server{
	"postgres": {5432, postgresData}, "postgresql": {5432, varyingData}, "postgis": {5432, varyingData},
	"pgvector": {5432, varyingData}, "timescaledb": {5432, varyingData},
	"mysql": {3306, "/var/lib/mysql"}, "mariadb": {3306, "/var/lib/mysql"},
	"mongo": {27017, "/data/db"}, "mongodb": {27017, varyingData},
	"cassandra": {9042, "/var/lib/cassandra"}, "couchdb": {5984, "/opt/couchdb/data"},
	"influxdb": {8086, varyingData}, "clickhouse-server": {8123, varyingData}, "neo4j": {7687, "/data"},
	"redis": {6379, "/data"}, "valkey": {6379, varyingData}, "memcached": {11211, ""},
	"rabbitmq": {5672, "/var/lib/rabbitmq"}, "nats": {4222, ""},
	"elasticsearch": {9200, varyingData}, "opensearch": {9200, varyingData},
	"zookeeper": {2181, varyingData}, "cp-zookeeper": {2181, varyingData}, "minio": {9000, varyingData},
}

// splitImage returns the registry of an image, which is "" for Docker Hub, and the rest without a digest.
func splitImage(image string) (registry, rest string) {
	image, _, _ = strings.Cut(image, "@")
	if host, rest, ok := strings.Cut(image, "/"); ok && (strings.ContainsAny(host, ".:") || host == "localhost") {
		return host, rest
	}
	return "", image
}

func (s *service) imageName() string {
	_, image := splitImage(s.config.Image)
	name, _, _ := strings.Cut(path.Base(image), ":")
	return name
}

// serverCommand matches a command line that is empty, has only options, or starts one of knownServers.
var serverCommand = lazyregexp.New(`^(-|$)|(^|[;&\n]|-\w*c |exec |\.sh )\s*(\S*/)?(postgres|mysqld(_safe)?|` +
	`mariadbd|mongod|cassandra|couchdb|influxd|neo4j|memcached|elasticsearch|opensearch|minio|(\w+-)?server)(\s|$)`)

// clientCommand matches a command line with one of the clients in the images of knownServers.
var clientCommand = lazyregexp.New(
	`(^|[\s/;&|])(psql|pg_\w+|mysql(dump|admin)?|mongo(sh|dump|restore|import)|\w+-cli|cqlsh|mc)(\s|$)`)

func (s *service) commandLine() string {
	return strings.TrimSpace(strings.Join(slices.Concat(s.config.Entrypoint, s.config.Command), " "))
}

// isKnownServer reports whether the service evidently runs one of knownServers. A script of its own may run anything.
func (s *service) isKnownServer() bool {
	return knownServers[s.imageName()].port != 0 && serverCommand().MatchString(s.commandLine())
}

// isKnownClient reports whether the service has the image of one of knownServers only for a client, such as psql.
func (s *service) isKnownClient() bool {
	return knownServers[s.imageName()].port != 0 && !s.isKnownServer() && clientCommand().MatchString(s.commandLine())
}

var majorVersion = lazyregexp.New(`:(\d+)`)

// dataDirectory returns where a known server keeps its data, or "" if that is not known, and whether the image declares
// that very directory as a volume.
func (s *service) dataDirectory() (dir string, isDeclared bool) {
	const firstVersionWithParentVolume = 18 // of PostgreSQL's image
	_, image := splitImage(s.config.Image)
	dir = knownServers[s.imageName()].data
	isOfficial := !strings.Contains(strings.TrimPrefix(image, "library/"), "/")
	if dir == varyingData || !isOfficial {
		dir = ""
	}
	own := s.dataOptionValue()
	if dir == postgresData {
		dir = path.Dir(postgresData)
		if match := majorVersion().FindStringSubmatch(image); match != nil {
			if version, _ := strconv.Atoi(match[1]); version < firstVersionWithParentVolume {
				dir = postgresData
			}
		}
		if variable := s.config.Environment["PGDATA"]; own == "" && variable != nil && path.IsAbs(*variable) {
			own = *variable
		}
	}
	switch {
	case !s.isKnownServer():
		return "", false
	case own == "":
		return dir, dir != ""
	case !path.IsAbs(own) || strings.Contains(own, "$"):
		return "", false
	case dir != "" && isWithin(own, dir):
		return dir, true
	}
	return path.Clean(own), false
}

// dataOption matches the options with which knownServers take their data directory. Its group is the directory.
var dataOption = lazyregexp.New(`(?:^|\s)(?:(?:--dir|--datadir|--dbpath|-D)[ =]+|(?:--)?data[_-]directory=)` +
	`["']?([^\s"';&]+)`)

// dataOptionValue returns the data directory on the command line, or "". The last option counts.
func (s *service) dataOptionValue() (dir string) {
	for _, match := range dataOption().FindAllStringSubmatch(s.commandLine(), -1) {
		dir = match[1]
	}
	return dir
}

var (
	commandSeparator = lazyregexp.New(`&&|[;\n]`)
	// oneOffCommand matches the usual commands that prepare a database or an application, and then exit.
	oneOffCommand = lazyregexp.New(`(^|[\s/])((db:)?(migrate|seed)(:\w+)?|db:(create|setup|prepare)|loaddata|` +
		`collectstatic|createsuperuser|(alembic|db) upgrade|pytest)(\s|$)|(^|[\s/])(migrate|seed)\.\w+$`)
	longOption = lazyregexp.New(`--[\w-]+[ =][^\s-]\S*`) // with its value
)

// looksOneOff reports whether the last command of the service is one that usually exits.
func (s *service) looksOneOff() bool {
	commands := commandSeparator().Split(strings.TrimRight(s.commandLine(), "; \n"), -1)
	return oneOffCommand().MatchString(longOption().ReplaceAllString(commands[len(commands)-1], ""))
}

package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

// Server is the configuration of a scheduler. The path of a setting determines its environment variable
// and flag: mesos.role is PERIGEE_MESOS_ROLE and --mesos-role.
//
// Tags: yaml is the name, default the default value in YAML, help a description for flags and
// documentation, and unset what an empty value means.
type Server struct {
	Cluster      string        `yaml:"cluster" default:"perigee" help:"Name of this cluster, shown to users and carried by events."`
	API          API           `yaml:"api"`
	Access       Access        `yaml:"access"`
	Journal      Journal       `yaml:"journal"`
	Mesos        Mesos         `yaml:"mesos"`
	Executor     Executor      `yaml:"executor"`
	Images       Images        `yaml:"images"`
	Outputs      Outputs       `yaml:"outputs"`
	Signatures   Signatures    `yaml:"signatures"`
	Secrets      Secrets       `yaml:"secrets"`
	Identity     Identity      `yaml:"identity"`
	Jobs         Jobs          `yaml:"jobs"`
	Defaults     Defaults      `yaml:"defaults"`
	Limits       Limits        `yaml:"limits"`
	Stages       StageSettings `yaml:"stages"`
	Autoscale    Autoscale     `yaml:"autoscale"`
	Announce     Announce      `yaml:"announce"`
	Balancer     Balancer      `yaml:"balancer"`
	DNS          DNS           `yaml:"dns"`
	Events       Events        `yaml:"events"`
	Webhooks     Webhooks      `yaml:"webhooks"`
	Notify       Notify        `yaml:"notify"`
	Repositories Repositories  `yaml:"repositories"`
	Singularity  Singularity   `yaml:"singularity"`
	Marathon     Marathon      `yaml:"marathon"`
	Firehose     Firehose      `yaml:"firehose"`
	Finished     Finished      `yaml:"finished"`
	History      History       `yaml:"history"`
	Log          Log           `yaml:"log"`
}

// API configures the HTTP API.
type API struct {
	Listen     string `yaml:"listen" default:"127.0.0.1:7300" help:"Address and port that the HTTP API listens on. Port 0 picks a free one. An address other than loopback requires access.mode."`
	ClusterURL string `yaml:"cluster_url" unset:"none, tasks get the URLs of all schedulers" help:"URL that all schedulers share, such as that of their load balancer. executor.url, identity.api_url, identity.issuer, and the links in notifications follow from it."`
	PublicURL  string `yaml:"public_url" unset:"the listen address, or the host name when listening on all addresses; https:// with api.tls.cert, else http://; with the path of api.cluster_url" help:"URL at which agents and other schedulers reach this scheduler. Without api.cluster_url, users do too."`
	PlainHTTP  string `yaml:"plain_http" unset:"a new cluster with tokens needs TLS, unless api.listen is on loopback" help:"What other machines may do without api.tls.cert: allow lets them send tokens, if a proxy or the network encrypts the traffic; first_job lets their agents run tasks that need no credentials, and takes tokens only on loopback. See docs/operators/access.md."`
	TLS        TLS    `yaml:"tls"`
}

// The values of API.PlainHTTP.
const (
	PlainHTTPAllow    = "allow"
	PlainHTTPFirstJob = "first_job"
)

// TLS configures HTTPS for the API.
type TLS struct {
	Cert string `yaml:"cert" unset:"none, the API serves plain HTTP" help:"Certificate of the HTTP API: a PEM file, with any intermediate certificates. The API then serves HTTPS only. The scheduler reloads certificate and key when the files change."`
	Key  string `yaml:"key" unset:"none" help:"Private key of that certificate, a PEM file."`
	CA   string `yaml:"ca" unset:"the system's" help:"CA certificates that schedulers and executors trust when they connect to schedulers, a PEM file. They trust no others."`
}

// Access configures authentication and authorization.
type Access struct {
	Mode     string `yaml:"mode" unset:"open on loopback; required elsewhere" help:"Who may use the API: token requires a token or a JWT of access.oidc; open lets everyone do everything. See docs/operators/access.md."`
	Reads    string `yaml:"reads" default:"team" help:"Who may read when access.mode is token: team requires a role in the job's team and stage, authenticated a role in any team, open no credentials. The files and logs of tasks always require a role in the team and stage."`
	Exec     bool   `yaml:"exec" default:"true" help:"Whether perigee exec may run commands inside of tasks. Set it to false on all schedulers to turn that off. Executors connect back to api.public_url over a WebSocket."`
	Proxies  string `yaml:"proxies" unset:"none" help:"Reverse proxies whose X-Forwarded-For header is trusted, as addresses or networks separated by commas: 10.0.0.8, 10.1.0.0/16."`
	Hosts    string `yaml:"hosts" unset:"none" help:"Further host names under which browsers reach the schedulers while access.mode is open, separated by commas: perigee.example.com. The names in api.cluster_url and api.public_url, host names of schedulers, addresses and names without a dot need not be listed."`
	OIDC     OIDC   `yaml:"oidc"`
	InitCode string `yaml:"init_code" secret:"true" unset:"random; the leader logs it while there is no token" help:"Code that perigee token init exchanges for the first token: at least 20 characters, the same on all schedulers."`
}

// ProxyNetworks parses Proxies.
func (a Access) ProxyNetworks() ([]netip.Prefix, error) {
	var all []netip.Prefix
	for _, text := range strings.Split(a.Proxies, ",") {
		text = strings.TrimSpace(text)
		if text == "" {
			continue
		}
		p, err := netip.ParsePrefix(text)
		if err != nil {
			addr, addrErr := netip.ParseAddr(text)
			if addrErr != nil {
				return nil, fmt.Errorf("%q is neither an address nor a network", text)
			}
			p = netip.PrefixFrom(addr, addr.BitLen())
		}
		all = append(all, p.Masked())
	}
	return all, nil
}

// HostNames returns the names in Hosts.
func (a Access) HostNames() []string { return strict.Split(a.Hosts) }

// RequiresToken reports whether callers must authenticate.
func (a Access) RequiresToken() bool { return a.Mode == "token" }

// Journal configures where state is stored.
type Journal struct {
	URL            string       `yaml:"url" default:"file:///var/lib/perigee/journal" help:"Where the state is stored: file:///directory for a single scheduler; zk://host:2181,host:2181,host:2181/path for several schedulers that share a ZooKeeper ensemble."`
	Credentials    string       `yaml:"credentials" secret:"true" unset:"none" help:"ZooKeeper credentials that protect the znodes, as user:password; the same on all schedulers. A new journal needs them, unless ZooKeeper is on loopback or journal.allow_open is true. Set them in the file or the environment: other users of the machine can see flags."`
	AllowOpen      bool         `yaml:"allow_open" default:"false" help:"Whether a journal in ZooKeeper may do without journal.credentials, which gives everyone who reaches ZooKeeper full control."`
	SessionTimeout api.Duration `yaml:"session_timeout" default:"6s" help:"ZooKeeper session timeout: how long the leader may lose contact before a standby takes over."`
	BackupDir      string       `yaml:"backup_dir" unset:"the directory of the SQLite history, or else the one that contains the journal's directory, or else /var/lib/perigee" help:"Directory in which the first leader of a new release saves a backup, before it upgrades the journal."`
	TLS            ZooKeeperTLS `yaml:"tls"`
}

// Mesos configures the Mesos cluster that runs the tasks.
type Mesos struct {
	Master          string       `yaml:"master" secret:"password" default:"127.0.0.1:5050" help:"Mesos masters, as host:port,host:port or zk://host:port,host:port/path. For a protected path in ZooKeeper, zk://user:password@…."`
	Role            string       `yaml:"role" default:"perigee" help:"Mesos role whose resources Perigee uses. Give it a role of its own: in a shared one, a large cluster needs frequent implicit reconciliations, which block the master."`
	Roles           string       `yaml:"roles" unset:"none" help:"Further Mesos roles, and the jobs that may name each in their field mesos_role: JOBS=ROLE, separated by commas. No other job uses the reservations of these roles. For example edge/prod/*=slave_public. See docs/operators/dedicated-agents.md."`
	FrameworkName   string       `yaml:"framework_name" default:"perigee" help:"Name of the framework in the Mesos web UI."`
	User            string       `yaml:"user" unset:"the scheduler's own user" help:"User that executors run as: root, so that each task can run as its job's user, or one user for all tasks. It must exist on every agent. Mesos does not let it change during a framework's lifetime."`
	Principal       string       `yaml:"principal" unset:"none" help:"Principal for HTTP basic authentication with masters and agents. Mesos does not let it change during a framework's lifetime."`
	Secret          string       `yaml:"secret" secret:"true" unset:"none" help:"Secret of the principal. Set it in the file or the environment: other users of the machine can see flags."`
	TLS             bool         `yaml:"tls" default:"false" help:"Whether masters and agents use TLS."`
	CA              string       `yaml:"ca" unset:"the system's" help:"CA certificates that signed those of masters and agents, a PEM file."`
	ZooKeeperTLS    ZooKeeperTLS `yaml:"zookeeper_tls"`
	GPUs            bool         `yaml:"gpus" default:"false" help:"Whether jobs may use GPUs. By default, Mesos offers agents with GPUs only to schedulers that do."`
	FailoverTimeout api.Duration `yaml:"failover_timeout" default:"168h" help:"How long Mesos keeps tasks running without a connected scheduler before it kills them all."`
	UsageInterval   api.Duration `yaml:"usage_interval" default:"30s" help:"How often each agent with tasks is polled for their CPU, memory and disk usage; less often in a large cluster, or if it keeps responding slowly. 0 disables it."`
}

// Executor configures the process that runs each task on its agent.
type Executor struct {
	URL         string    `yaml:"url" unset:"api.cluster_url, or else api.public_url, followed by /v1/executor/perigee-executor" help:"URL from which agents download perigee-executor. Keep it stable, because Mesos caches by URL."`
	Path        string    `yaml:"path" unset:"perigee-executor beside the perigee binary, or else that binary itself" help:"The perigee-executor binary that this scheduler serves to agents."`
	CPUs        float64   `yaml:"cpus" default:"0.01" help:"CPUs for each task's executor, in addition to the task's own. Mesos requires at least 0.01."`
	Memory      api.Bytes `yaml:"memory" default:"32MiB" help:"Memory for each task's executor, in addition to the task's own. Mesos requires at least 32MiB."`
	AllowRoot   bool      `yaml:"allow_root" default:"false" help:"Whether tasks outside images may run as root. If so, stages that have no user of their own run as root, unless defaults.user is set."`
	Environment Variables `yaml:"environment" secret:"password" unset:"none" help:"Environment variables for all tasks, such as time zone, locale and proxies; a job's own env takes precedence. HTTP_PROXY, HTTPS_PROXY and NO_PROXY also apply to artifact downloads. Everyone who may view tasks in Mesos can see them. As a flag or environment variable, a JSON object."`
	CacheDir    string    `yaml:"cache_dir" default:"/var/cache/perigee" help:"Directory on each agent for the artifact cache and unpacked PEX files."`
	CacheSize   api.Bytes `yaml:"cache_size" default:"10GiB" help:"Maximum size of the artifact cache on each agent; the least recently used artifacts are evicted. Unpacked PEX files may use as much again."`
}

// Defaults are the configurable defaults for job specs. docs/reference/job-files.md lists the fixed ones.
type Defaults struct {
	User                    string       `yaml:"user" unset:"each team and stage has its own if executors run as root; otherwise the executors' user" help:"One user for all tasks whose job names none, so that teams can read each other's secrets and files. It must exist on every agent."`
	UnreachableReplaceAfter api.Duration `yaml:"unreachable_replace_after" default:"5m" help:"How long an agent may be unreachable before its tasks are replaced, for jobs that do not set it."`
}

// Limits are maximums that the scheduler enforces.
type Limits struct {
	Instances int `yaml:"instances" default:"10000" help:"Maximum number of instances of a service."`
	Pending   int `yaml:"pending" default:"100000" help:"Maximum number of pending tasks and waiting runs. Each team has a share of it, beyond which its new runs are rejected."`
	Requests  int `yaml:"requests" default:"500" help:"Requests per second allowed to one token or OIDC subject, or to one address when access.mode is open. Bursts of up to 20 seconds' worth are allowed. Counted per scheduler; 0 disables the limit."`
	Strangers int `yaml:"strangers" default:"100" help:"Requests per second allowed to one address without a valid token, when access.mode is token. Bursts of up to 20 seconds' worth are allowed. Health checks and downloads of perigee-executor do not count. Counted per scheduler; 0 disables the limit."`
	Failures  int `yaml:"failures" default:"60" help:"Failed authentication attempts per minute allowed to one address. Beyond it, only credentials that were valid from there before are accepted. Counted per scheduler; 0 disables the limit."`
}

// StageSettings configures production stages, stage priorities and preemption.
type StageSettings struct {
	Production   string       `yaml:"production" default:"prod,production" help:"Stages whose jobs are production, separated by commas."`
	Priorities   string       `yaml:"priorities" unset:"none" help:"Priorities by stage, added to those of the jobs: staging=10,devel=-100."`
	PreemptAfter api.Duration `yaml:"preempt_after" default:"1m" help:"How long a production task that fits nowhere waits before tasks of lower priority are stopped to make room. 0 disables this."`
}

// PriorityByStage parses Priorities. It ignores errors, since validation has caught them.
func (s StageSettings) PriorityByStage() map[string]int32 {
	ranks, _ := s.parsePriorities()
	return ranks
}

func (s StageSettings) parsePriorities() (map[string]int32, error) {
	ranks := map[string]int32{}
	for _, text := range strings.FieldsFunc(s.Priorities, func(r rune) bool { return r == ',' || r == ' ' }) {
		stage, value, _ := strings.Cut(text, "=")
		n, err := strconv.ParseInt(value, 10, 32)
		if _, _, _, stageErr := api.ParseJobKey("team/" + stage + "/name"); err != nil || stageErr != nil ||
			n < -1000 || n > 1000 {
			return nil, fmt.Errorf(
				"%q is not a stage with a priority from -1000 to 1000: write them as staging=10,devel=-100", text)
		}
		ranks[stage] = int32(n)
	}
	return ranks, nil
}

// ProductionStages parses Production.
func (s StageSettings) ProductionStages() []string {
	return strings.FieldsFunc(s.Production, func(r rune) bool { return r == ',' || r == ' ' })
}

// Announce is where ready instances are announced in ZooKeeper.
type Announce struct {
	ZooKeeper   string `yaml:"zookeeper" unset:"none" help:"ZooKeeper for the ServerSets of jobs that name only a path: zk://host:2181,host:2181/services."`
	Credentials string `yaml:"credentials" secret:"true" unset:"journal.credentials if journal.url has all servers of announce.zookeeper, else none" help:"ZooKeeper credentials for announce.zookeeper, as user:password, the same on all schedulers. Not used for other ensembles that jobs name. Set them in the file or the environment: other users of the machine can see flags."`
	Path        string `yaml:"path" unset:"none, only jobs with announce.serverset are announced" help:"Path of the ServerSets of services that have ports but name no path. {team}, {stage} and {name} stand for those of the job. Aurora used /aurora/{team}/{stage}/{name}."`

	TLS        ZooKeeperTLS `yaml:"tls"`
	TLSServers string       `yaml:"tls_servers" unset:"none, ensembles that jobs name get no TLS" help:"Other ZooKeeper servers that announce.tls applies to when a job names them: host:2281,host:2281."`
}

// Balancer is the load balancer API for jobs with a balancer.
type Balancer struct {
	URL string `yaml:"url" secret:"true" unset:"none, jobs with a balancer are rejected" help:"URL of the load balancer API that jobs with a balancer use, such as http://baragon/baragon/v2/request?authkey=KEY."`
}

// DNS configures the DNS server for instances of services.
type DNS struct {
	Listen string       `yaml:"listen" unset:"none, there is no DNS server" help:"Address and port that the DNS server listens on, for UDP and TCP: 127.0.0.1:8600."`
	Domain string       `yaml:"domain" default:"perigee" help:"Domain below which services have names: checkout.prod.payments.perigee."`
	TTL    api.Duration `yaml:"ttl" default:"5s" help:"How long resolvers may cache answers."`
}

// Events limits the number of stored events.
type Events struct {
	Keep int `yaml:"keep" default:"100000" help:"Number of events kept in the live state, from which consumers of the event stream can resume."`
}

// Webhooks configures the delivery of events to subscribers.
type Webhooks struct {
	PrivateTargets  string       `yaml:"private_targets" default:"allow" help:"Whether webhooks may target private addresses: allow or refuse. Checked against the resolved address at each delivery. Link-local addresses, which include cloud metadata services, and multicast are always rejected."`
	AllowedNetworks string       `yaml:"allowed_networks" unset:"none" help:"Networks that webhooks, deploy gates and artifact checks may always reach, separated by commas: 10.20.0.0/16,fd00:1::/32."`
	Proxy           string       `yaml:"proxy" unset:"none" help:"HTTP proxy for webhook deliveries, such as http://proxy:3128. Proxy variables of the environment are ignored. The proxy connects to the targets, so it must block those that are off limits."`
	RetryFor        api.Duration `yaml:"retry_for" default:"72h" help:"How long failed deliveries are retried before the event becomes a dead letter."`
	PerTeam         int          `yaml:"per_team" default:"100" help:"Maximum number of webhooks per team."`
	Most            int          `yaml:"most" default:"1000" help:"Maximum number of webhooks in the cluster."`
}

// RejectPrivate reports whether webhooks may only target public addresses.
func (w Webhooks) RejectPrivate() bool { return w.PrivateTargets == "refuse" }

// Networks parses AllowedNetworks. In a validated configuration there is no error.
func (w Webhooks) Networks() ([]netip.Prefix, error) {
	var networks []netip.Prefix
	for _, text := range strings.Split(w.AllowedNetworks, ",") {
		if text = strings.TrimSpace(text); text == "" {
			continue
		}
		if address, err := netip.ParseAddr(text); err == nil {
			text = netip.PrefixFrom(address, address.BitLen()).String()
		}
		network, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, fmt.Errorf("%q is not a network: write it as 10.20.0.0/16", text)
		}
		networks = append(networks, network.Masked())
	}
	return networks, nil
}

// ProxyURL parses Proxy. It returns nil if there is none.
func (w Webhooks) ProxyURL() *url.URL {
	if w.Proxy == "" {
		return nil
	}
	u, err := url.Parse(w.Proxy)
	if err != nil {
		return nil // cannot happen in a validated configuration
	}
	return u
}

// Finished limits how long finished tasks and runs stay in the live state.
type Finished struct {
	KeepFor api.Duration `yaml:"keep_for" default:"1h" help:"How long finished tasks and runs stay in the live state once they are in history. Without a history, only finished.keep limits them."`
	Keep    int          `yaml:"keep" default:"50000" help:"Maximum number of finished tasks, and of finished runs, in the live state. Beyond it the oldest are dropped, even if history does not have them yet; a metric counts those."`
}

// History configures where finished tasks, runs and deploys go when they leave the live state.
type History struct {
	URL        string       `yaml:"url" secret:"password" unset:"a SQLite file: beside the journal's directory, or /var/lib/perigee/history.db with a journal in ZooKeeper" help:"Where history is stored: sqlite:///file for a file of this scheduler alone; postgres://user:password@host/database for a database that all schedulers share; none to keep no history."`
	Keep       api.Duration `yaml:"keep" default:"4320h" help:"How long history keeps finished tasks, runs and deploys."`
	EventsKeep api.Duration `yaml:"events_keep" default:"2160h" help:"How long history keeps events, including the audit log."`
	Size       api.Bytes    `yaml:"size" default:"20GiB" help:"Maximum size of the history. Beyond it, the oldest tasks, runs and events are deleted. PostgreSQL's files are larger, because only the rows count."`
}

// NoHistory is the history.url that disables history.
const NoHistory = "none"

// Log configures what the server logs to stderr.
type Log struct {
	Level  string `yaml:"level" default:"info" help:"Minimum level of log messages: debug, info, warn or error."`
	Format string `yaml:"format" default:"text" help:"Log format: text or json."`
}

// ZooKeeper returns the servers, as host:port, and the path of a journal in ZooKeeper. ok is false for
// any other journal.
func (j Journal) ZooKeeper() (servers []string, path string, ok bool) {
	rest, ok := strings.CutPrefix(j.URL, "zk://")
	if !ok {
		return nil, "", false
	}
	hosts, path, _ := strings.Cut(rest, "/")
	for _, h := range strings.Split(hosts, ",") {
		servers = append(servers, strings.TrimSpace(h))
	}
	return servers, "/" + path, true
}

// Dir returns the directory of a file journal.
func (j Journal) Dir() string {
	u, err := url.Parse(j.URL)
	if err != nil {
		return ""
	}
	return u.Path
}

// HistoryURL returns where history is stored, or NoHistory.
func (s *Server) HistoryURL() string {
	switch _, _, inZooKeeper := s.Journal.ZooKeeper(); {
	case s.History.URL != "":
		return s.History.URL
	case inZooKeeper:
		return "sqlite:///var/lib/perigee/history.db"
	}
	return (&url.URL{Scheme: "sqlite", Path: filepath.Clean(s.Journal.Dir()) + "-history.db"}).String()
}

// BackupDir returns the directory for the backup before an upgrade. By default, it is one that the scheduler writes to
// anyway.
func (s *Server) BackupDir() string {
	if s.Journal.BackupDir != "" {
		return s.Journal.BackupDir
	}
	if history, err := url.Parse(s.HistoryURL()); err == nil && history.Scheme == "sqlite" {
		return filepath.Dir(history.Path)
	}
	if _, _, inZooKeeper := s.Journal.ZooKeeper(); inZooKeeper {
		return "/var/lib/perigee"
	}
	return filepath.Dir(filepath.Clean(s.Journal.Dir()))
}

// IsLoopback reports whether the API only accepts connections from this machine.
func (a API) IsLoopback() bool { return IsLoopback(a.Listen) }

// IsLoopback reports whether a host, with or without a port, is on loopback.
func IsLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		host = address
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// URL returns PublicURL, or else the URL of an API that listens on address.
func (a API) URL(address net.Addr) string {
	if a.PublicURL != "" {
		return strings.TrimSuffix(a.PublicURL, "/")
	}
	host, port, err := net.SplitHostPort(address.String())
	if ip := net.ParseIP(host); err == nil && ip != nil && ip.IsUnspecified() {
		if name, err := os.Hostname(); err == nil {
			host = name
		}
	}
	scheme := "http"
	if a.TLS.Cert != "" {
		scheme = "https"
	}
	return scheme + "://" + net.JoinHostPort(host, port) + pathOf(a.ClusterURL)
}

// SiteURL returns the URL for users, given this scheduler's own.
func (a API) SiteURL(own string) string { return cmp.Or(strings.TrimRight(a.ClusterURL, "/"), own) }

// Source returns the URL from which agents download the executor, given the API's public URL.
func (e Executor) Source(publicURL string) string {
	if e.URL != "" {
		return e.URL
	}
	return publicURL + api.ExecutorPath
}

// IsSelfHosted reports whether the schedulers themselves serve the executor.
func (e Executor) IsSelfHosted() bool {
	u, err := url.Parse(e.URL)
	return err == nil && (e.URL == "" || strings.HasSuffix(u.Path, api.ExecutorPath))
}

// Binary returns the path of the perigee-executor binary to serve. Without one, it is perigee itself,
// which is larger but behaves the same when called by that name.
func (e Executor) Binary() (string, error) {
	if e.Path != "" {
		return e.Path, nil
	}
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	sibling := filepath.Join(filepath.Dir(self), "perigee-executor")
	if _, err := os.Stat(sibling); errors.Is(err, fs.ErrNotExist) {
		return self, nil
	}
	return sibling, nil
}

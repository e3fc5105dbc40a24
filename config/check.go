package config

import (
	"fmt"
	"net"
	"net/url"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// checker collects problems with values.
type checker []Problem

// require records a problem unless ok is true.
func (c *checker) require(ok bool, path, format string, args ...any) {
	if !ok {
		*c = append(*c, Problem{Path: path, Message: fmt.Sprintf(format, args...)})
	}
}

var (
	userName     = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_.-]{0,31}$`)
	reservedPath = lazyregexp.New(`^/(ui|v1)(/|$)`)
	displayName  = lazyregexp.New(`^[A-Za-z0-9]([A-Za-z0-9_. -]{0,62}[A-Za-z0-9])?$`)
)

// validate returns all problems of s, in the order of its fields.
func (s *Server) validate() []Problem {
	c := new(checker)
	c.require(displayName().MatchString(s.Cluster), "cluster", "%q must be 1 to 64 letters, digits, spaces, _, . and -",
		s.Cluster)
	c.require(isHostPort(s.API.Listen, true), "api.listen", "%q is not an address: write it as 127.0.0.1:7300 or :7300",
		s.API.Listen)
	c.checkAPIURLs(s.API)
	c.checkTLS(s.API)
	c.checkAccess(s)
	c.checkJournal(s.Journal)
	c.checkMaster(s.Mesos.Master)
	c.checkZooKeeperTLS(s)
	c.checkRoles(s.Mesos)
	c.require(displayName().MatchString(s.Mesos.FrameworkName), "mesos.framework_name",
		"%q must be 1 to 64 letters, digits, spaces, _, . and -", s.Mesos.FrameworkName)
	c.checkUser("mesos.user", s.Mesos.User)
	c.require(!strings.Contains(s.Mesos.Principal, ":"), "mesos.principal",
		"%q must not contain a colon, which separates it from the secret in basic authentication", s.Mesos.Principal)
	c.require(s.Mesos.Principal != "" || s.Mesos.Secret == "", "mesos.principal",
		"is missing: mesos.secret needs its principal")
	c.require(s.Mesos.TLS || s.Mesos.CA == "", "mesos.tls", "must be true when mesos.ca is set")
	c.checkDuration("mesos.failover_timeout", s.Mesos.FailoverTimeout, time.Minute)
	c.checkExecutor(s.Executor)
	c.checkUser("defaults.user", s.Defaults.User)
	c.checkDuration("defaults.unreachable_replace_after", s.Defaults.UnreachableReplaceAfter, 100*time.Millisecond)
	c.checkRange("limits.instances", s.Limits.Instances, 1, api.MaxInstances)
	c.checkRange("limits.pending", s.Limits.Pending, 1, 10_000_000)
	c.checkRange("limits.requests", s.Limits.Requests, 0, 1_000_000)
	c.checkRange("limits.strangers", s.Limits.Strangers, 0, 1_000_000)
	c.checkRange("limits.failures", s.Limits.Failures, 0, 1_000_000)
	for _, stage := range s.Stages.ProductionStages() {
		_, _, _, err := api.ParseJobKey("team/" + stage + "/name")
		c.require(err == nil, "stages.production", "%q is not a stage: write them as prod,production", stage)
	}
	c.checkImages(s.Images)
	c.checkOutputs(s.Outputs, s.Jobs.ArtifactBuckets != "")
	c.checkSignatures(s.Signatures)
	c.checkJobs(s.Jobs)
	c.checkVault(s.Secrets.Vault)
	c.checkIdentity(s.Identity, s.Secrets, s.Access.OIDC.Issuer, s.API.ClusterURL)
	_, err := s.Stages.parsePriorities()
	c.require(err == nil, "stages.priorities", "%v", err)
	c.require(s.Stages.PreemptAfter == 0 || s.Stages.PreemptAfter.Std() >= time.Second, "stages.preempt_after",
		"is %s: it must be at least 1s, or 0", s.Stages.PreemptAfter)
	c.checkAutoscale(s)
	c.checkRouting(s)
	c.checkRange("events.keep", s.Events.Keep, 1, 10_000_000)
	c.checkWebhooks(s.Webhooks)
	c.checkSMTP(s.Notify.SMTP)
	c.checkFirehose(s.Firehose)
	c.checkRepositories(s.Repositories)
	c.checkSingularity(s.Singularity)
	c.checkMarathon(s)
	c.checkRange("finished.keep", s.Finished.Keep, 0, 10_000_000)
	c.checkHistory(s.History)
	c.checkEnum("log.level", s.Log.Level, "debug", "info", "warn", "error")
	c.checkEnum("log.format", s.Log.Format, "text", "json")
	return *c
}

var domainName = lazyregexp.New(`^[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*$`)

// checkRouting checks the settings for ServerSets, the load balancer and DNS.
func (c *checker) checkRouting(s *Server) {
	a := s.Announce
	u, err := url.Parse(a.ZooKeeper)
	c.require(a.ZooKeeper == "" ||
		err == nil && u.Scheme == "zk" && u.Host != "" && u.User == nil && strings.HasPrefix(u.Path, "/"),
		"announce.zookeeper",
		"must be written as zk://host:2181,host:2181/path; credentials are a setting of their own")
	c.require(a.Path == "" || strings.HasPrefix(a.Path, "/") && strings.Contains(a.Path, "{name}"), "announce.path",
		"%q must begin with / and contain {name}, as in /aurora/{team}/{stage}/{name}", a.Path)
	rest := strings.NewReplacer("{team}", "", "{stage}", "", "{name}", "").Replace(a.Path)
	c.require(!strings.ContainsAny(rest, "{}"), "announce.path",
		"%q must have nothing in braces but {team}, {stage} and {name}", a.Path)
	c.require(a.Path == "" || a.ZooKeeper != "", "announce.zookeeper", "is missing: announce.path needs it")
	u, err = url.Parse(s.Balancer.URL)
	c.require(s.Balancer.URL == "" || err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != "",
		"balancer.url",
		// it may contain a key, so do not show it.
		"is not a URL: write it as http://baragon.example.com/baragon/v2/request")
	c.require(s.DNS.Listen == "" || isHostPort(s.DNS.Listen, true), "dns.listen",
		"%q is not an address: write it as 127.0.0.1:8600", s.DNS.Listen)
	c.require(domainName().MatchString(s.DNS.Domain), "dns.domain", "%q is not a domain in lower case", s.DNS.Domain)
	c.checkDuration("dns.ttl", s.DNS.TTL, 0)
}

func (c *checker) checkAccess(s *Server) {
	a := s.Access
	c.checkEnum("access.mode", a.Mode, "open", "token", "")
	c.require(a.Mode != "" || s.API.IsLoopback() || !isHostPort(s.API.Listen, true), "access.mode",
		"must be set, because other machines can reach api.listen, %s: token, or open to let everyone do everything",
		s.API.Listen)
	c.checkEnum("access.reads", a.Reads, "open", "authenticated", "team")
	c.checkOIDC(a.OIDC)
	_, err := a.ProxyNetworks()
	c.require(err == nil, "access.proxies", "%v: write them as 10.0.0.8, 10.1.0.0/16", err)
	for _, name := range a.HostNames() {
		c.require(domainName().MatchString(strings.ToLower(name)), "access.hosts",
			"%q is not a host name: write it without http:// and port, such as perigee.example.com", name)
	}
	c.require(a.InitCode == "" || len(a.InitCode) >= 20, "access.init_code",
		"must have at least 20 characters: it grants full access")
}

func (c *checker) checkTLS(a API) {
	c.require(a.TLS.Cert != "" || a.TLS.Key == "", "api.tls.cert", "is missing: api.tls.key needs its certificate")
	c.require(a.TLS.Key != "" || a.TLS.Cert == "", "api.tls.key", "is missing: api.tls.cert needs its private key")
	c.require(a.TLS.Cert == "" || !strings.HasPrefix(a.PublicURL, "http://"), "api.public_url",
		"%q must begin with https://, because api.tls.cert is set", a.PublicURL)
}

func (c *checker) checkWebhooks(w Webhooks) {
	c.checkEnum("webhooks.private_targets", w.PrivateTargets, "allow", "refuse")
	_, err := w.Networks()
	c.require(err == nil, "webhooks.allowed_networks", "%v", err)
	c.checkURL("webhooks.proxy", w.Proxy)
	c.checkDuration("webhooks.retry_for", w.RetryFor, time.Second)
	c.checkRange("webhooks.per_team", w.PerTeam, 0, 10_000)
	c.checkRange("webhooks.most", w.Most, 0, 10_000)
}

func (c *checker) checkFirehose(f Firehose) {
	_, _, kafka := f.Kafka()
	c.require(f.URL == "" || kafka || f.File() != "", "firehose.url", "%q is not a destination: "+
		"write it as kafka://host:9092,host:9092/topic or file:///var/log/perigee/events.jsonl", secret.MaskText(f.URL))
	c.require(f.TLS || f.CA == "" && f.Cert == "", "firehose.tls",
		"must be true when firehose.ca or firehose.cert is set")
	c.require((f.Cert == "") == (f.Key == ""), "firehose.key", "and firehose.cert need each other")
	c.require((f.User == "") == (f.Password == ""), "firehose.password", "and firehose.user need each other")
	c.checkKafka(f)
	c.require(f.Mechanism != "plain" || f.TLS, "firehose.tls",
		"must be true with firehose.mechanism plain, which sends the password as it is")
	_, err := f.RotateAt()
	c.require(err == nil, "firehose.rotate", "%v", err)
	c.checkRange("firehose.keep", f.Keep, 0, 1_000_000)
}

func (c *checker) checkOutputs(o Outputs, signsArtifacts bool) {
	base, isS3, err := o.Store()
	c.require(err == nil, "outputs.url", "%v", err)
	isHTTP := base != nil && !isS3
	c.require(!isHTTP || !signsArtifacts, "jobs.artifact_buckets",
		"needs the S3 credentials of outputs, but outputs.url is an HTTP server: use a bucket for outputs, too")
	usesS3 := isS3 || signsArtifacts
	c.require(!usesS3 || o.endpointURL() != nil, "outputs.endpoint",
		"%q is not the URL of an S3 service: write it as https://minio.example.com:9000", o.Endpoint)
	c.checkOutputCredentials(o, usesS3)
	c.checkEnum("outputs.addressing", o.Addressing, "host", "path", "")
	c.require(o.Timeout.Std() >= time.Second && o.Timeout.Std() <= 24*time.Hour, "outputs.timeout",
		"is %s: it must be from 1s to 24h", o.Timeout)
	c.require(o.Size >= api.MiB && o.Size <= 100*api.TiB, "outputs.size", "is %s: it must be from 1MiB to 100TiB",
		o.Size)
}

func (c *checker) checkExecutor(e Executor) {
	c.checkURL("executor.url", e.URL)
	c.require(e.CPUs >= 0.01 && e.CPUs <= 64, "executor.cpus", "is %v: it must be from 0.01 to 64", e.CPUs)
	c.require(e.Memory >= 32*api.MiB && e.Memory <= 64*api.GiB, "executor.memory",
		"is %s: it must be from 32MiB to 64GiB", e.Memory)
	for _, name := range e.Environment.names() {
		if err := api.CheckVariable(name); err != nil {
			c.require(false, "executor.environment", "%v", err)
		}
		c.require(!strings.ContainsRune(e.Environment[name], 0), "executor.environment", "%s contains a NUL character",
			name)
	}
	size := len(e.Environment.String())
	c.require(size <= 64<<10, "executor.environment",
		"has %d bytes: at most %d are allowed, because every task carries it", size, 64<<10)
	c.require(filepath.IsAbs(e.CacheDir), "executor.cache_dir", "%q must be an absolute path", e.CacheDir)
	c.require(e.CacheSize >= api.MiB, "executor.cache_size", "is %s: it must be at least 1MiB", e.CacheSize)
}

// isHostPort reports whether s is host:port. In a listen address, the host may be empty and the port 0.
func isHostPort(s string, listen bool) bool {
	host, port, err := net.SplitHostPort(s)
	n, perr := strconv.ParseUint(port, 10, 16)
	return err == nil && perr == nil && !strings.ContainsAny(host, " /") && (listen || host != "" && n > 0)
}

func (c *checker) checkURL(path, s string) {
	u, err := url.Parse(s)
	c.require(s == "" || err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != "",
		path, "%q is not a URL: write it as http://host:7300", secret.MaskText(s))
}

func (c *checker) checkJournal(j Journal) {
	u, err := url.Parse(j.URL)
	valid := err == nil && u.Scheme == "file" && u.Host == "" && filepath.IsAbs(u.Path) && u.Path != "/"
	servers, znode, isZK := j.ZooKeeper()
	if isZK {
		valid = znode != "/" && path.Clean(znode) == znode &&
			!slices.ContainsFunc(servers, func(s string) bool { return !isHostPort(s, false) })
	}
	c.require(valid, "journal.url", "%q is not a journal URL: write it as file:///var/lib/perigee/journal, "+
		"or zk://host:2181,host:2181,host:2181/perigee", secret.MaskText(j.URL))
	user, password, hasColon := strings.Cut(j.Credentials, ":")
	c.require(j.Credentials == "" || hasColon && user != "" && password != "", "journal.credentials",
		"must be user:password")
	c.require(j.Credentials == "" || isZK, "journal.credentials", "need a journal in ZooKeeper, but journal.url is %q",
		j.URL)
	c.require(j.SessionTimeout.Std() >= time.Second && j.SessionTimeout.Std() <= time.Minute,
		"journal.session_timeout", "is %s: it must be from 1s to 1m", j.SessionTimeout)
}

func (c *checker) checkHistory(h History) {
	u, err := url.Parse(h.URL)
	valid := h.URL == "" || h.URL == NoHistory
	if err == nil {
		valid = valid || u.Scheme == "sqlite" && u.Host == "" && filepath.IsAbs(u.Path) &&
			!strings.HasSuffix(u.Path, "/") || u.Scheme == "postgres" || u.Scheme == "postgresql"
	}
	c.require(valid, "history.url", "%q is not a history URL: write it as sqlite:///var/lib/perigee/history.db, "+
		"postgres://user:password@host/database, or none", secret.MaskText(h.URL))
	const maxDuration = 10 * 365 * 24 * time.Hour
	checkRetention := func(path string, d api.Duration) {
		c.require(d.Std() >= time.Hour && d.Std() <= maxDuration, path, "is %s: it must be from 1h to %s",
			d, api.Duration(maxDuration))
	}
	checkRetention("history.keep", h.Keep)
	checkRetention("history.events_keep", h.EventsKeep)
	c.require(h.Size >= 64*api.MiB, "history.size", "is %s: it must be at least 64MiB", h.Size)
}

func (c *checker) checkMaster(s string) {
	hosts := s
	s = secret.MaskText(s)
	rest, isZK := strings.CutPrefix(hosts, "zk://")
	if isZK {
		if at := strings.LastIndexByte(rest, '@'); at >= 0 {
			user, password, _ := strings.Cut(rest[:at], ":")
			c.require(user != "" && password != "", "mesos.master",
				"has ZooKeeper credentials that are not user:password")
			rest = rest[at+1:]
		}
		var path string
		hosts, path, _ = strings.Cut(rest, "/")
		c.require(path != "", "mesos.master", "%q has no path: write it as zk://host:2181/mesos", s)
	}
	bad := slices.IndexFunc(strings.Split(hosts, ","), func(h string) bool {
		return !isHostPort(strings.TrimSpace(h), false)
	})
	c.require(bad < 0, "mesos.master", "%q is not a Mesos master: write it as host:5050, "+
		"several separated by commas, or zk://host:2181,host:2181/mesos", s)
}

func (c *checker) checkUser(path, s string) {
	c.require(s == "" || userName().MatchString(s), path, "%q is not a valid user name", s)
}

func (c *checker) checkDuration(path string, d api.Duration, lo time.Duration) {
	const maxDuration = 365 * 24 * time.Hour
	c.require(d.Std() >= lo && d.Std() <= maxDuration, path, "is %s: it must be from %s to %s",
		d, api.Duration(lo), api.Duration(maxDuration))
}

func (c *checker) checkRange(path string, n, lo, hi int) {
	c.require(n >= lo && n <= hi, path, "is %d: it must be from %d to %d", n, lo, hi)
}

func (c *checker) checkEnum(path, s string, allowed ...string) {
	c.require(slices.Contains(allowed, s), path, "%q is not known: it must be one of %s",
		s, strings.TrimSuffix(strings.Join(allowed, ", "), ", "))
}

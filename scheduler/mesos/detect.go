package mesos

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	pathpkg "path"
	"strings"
)

// detector finds the leading master.
type detector interface {
	// detect returns the host:port of the leader.
	detect(ctx context.Context) (string, error)
	// watch returns when master is known to have lost the leadership, or when ctx ends.
	watch(ctx context.Context, master string) error
	close()
}

// masterAddress is a parsed Options.Master: either hosts, or ZooKeeper.
type masterAddress struct {
	hosts []string // host:port
	zk    *zkAddress
}

type zkAddress struct {
	servers []string // host:port
	path    string
	auth    string // user:password, or ""
}

func parseMaster(s string) (masterAddress, error) {
	const want = "want host:port[,host:port…] or zk://host:port[,host:port…]/path"
	if rest, isZK := strings.CutPrefix(s, "zk://"); isZK {
		var zk zkAddress
		servers, path, _ := strings.Cut(rest, "/")
		if at := strings.LastIndex(servers, "@"); at >= 0 {
			zk.auth, servers = servers[:at], servers[at+1:]
		}
		zk.path = pathpkg.Clean("/" + path)
		if zk.path == "/" {
			return masterAddress{}, fmt.Errorf("the mesos master %q has no path, as in zk://host:2181/mesos: %s",
				redactMaster(s), want)
		}
		var err error
		zk.servers, err = parseHosts(servers, "2181")
		if err != nil {
			return masterAddress{}, fmt.Errorf("the mesos master %q: %w: %s", redactMaster(s), err, want)
		}
		return masterAddress{zk: &zk}, nil
	}
	if s == "" {
		return masterAddress{}, errors.New("the mesos master is missing: " + want)
	}
	hosts, err := parseHosts(s, "5050")
	if err != nil {
		return masterAddress{}, fmt.Errorf("the mesos master %q: %w: %s", redactMaster(s), err, want)
	}
	return masterAddress{hosts: hosts}, nil
}

// redactMaster returns the address of the masters for messages, without the credentials for ZooKeeper.
func redactMaster(master string) string {
	if at := strings.LastIndex(master, "@"); at >= 0 {
		return "zk://***" + master[at:]
	}
	return master
}

func parseHosts(s, port string) ([]string, error) {
	var hosts []string
	for _, h := range strings.Split(s, ",") {
		h = strings.TrimSpace(h)
		if strings.ContainsAny(h, "/@") || h == "" {
			return nil, fmt.Errorf("%q is no host:port", h)
		}
		if !strings.Contains(h, ":") {
			h = net.JoinHostPort(h, port)
		}
		if _, _, err := net.SplitHostPort(h); err != nil {
			return nil, fmt.Errorf("%q is no host:port", h)
		}
		hosts = append(hosts, h)
	}
	return hosts, nil
}

func (d *Driver) newDetector() (detector, error) {
	address, err := parseMaster(d.o.Master)
	if err != nil {
		return nil, err
	}
	if address.zk != nil {
		return d.newZKDetector(*address.zk)
	}
	return &listDetector{driver: d, hosts: address.hosts}, nil
}

// listDetector finds the leader by querying a list of masters.
type listDetector struct {
	driver *Driver
	hosts  []string
}

// detect queries all masters concurrently, so that one that is down costs no time.
func (l *listDetector) detect(ctx context.Context) (string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type resp struct {
		leader string
		err    error
	}
	responses := make(chan resp, len(l.hosts))
	for _, host := range l.hosts {
		go func() {
			leader, err := l.driver.findLeader(ctx, host)
			responses <- resp{leader, err}
		}()
	}
	var errs []error
	found := ""
	for range l.hosts { // wait for all, so that no request is left behind
		a := <-responses
		if a.err == nil && found == "" {
			found = a.leader
			cancel()
		}
		errs = append(errs, a.err)
	}
	if found != "" {
		return found, nil
	}
	return "", errors.Join(errs...)
}

// watch only waits for ctx: the stream ends when its master does.
func (l *listDetector) watch(ctx context.Context, _ string) error {
	<-ctx.Done()
	return ctx.Err()
}

func (l *listDetector) close() {}

// maxRedirects limits the redirects that one detection follows.
const maxRedirects = 4

// findLeader follows a master's redirects to the leader. A GET of the scheduler API has no side effects: a non-leading
// master redirects it, a recovered leader responds with 405, and any other master with 503.
func (d *Driver) findLeader(ctx context.Context, host string) (string, error) {
	for range maxRedirects {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+host+schedulerPath, nil)
		if err != nil {
			return "", fmt.Errorf("query %s: %w", host, err)
		}
		resp, err := d.do(request)
		if err != nil {
			return "", fmt.Errorf("query %s: %w", host, err)
		}
		resp.Body.Close()
		switch status := resp.StatusCode; {
		case status == http.StatusTemporaryRedirect:
			location, err := url.Parse(resp.Header.Get("Location")) // //host:port/master/api/v1/scheduler
			if err != nil || location.Host == "" {
				return "", fmt.Errorf("query %s: it redirects to %q", host, resp.Header.Get("Location"))
			}
			host = location.Host
		case status >= 400 && status < 500 && status != http.StatusNotFound:
			return host, nil
		case status == http.StatusServiceUnavailable:
			return "", fmt.Errorf("query %s: it knows of no leader, or is still recovering", host)
		default:
			return "", fmt.Errorf("query %s: it responded with %s: is it a mesos master?", host, resp.Status)
		}
	}
	return "", fmt.Errorf("query %s: too many redirects", host)
}

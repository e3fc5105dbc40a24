package mesos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/go-zookeeper/zk"
	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// Master is the state of one master, as it reports it.
type Master struct {
	Address string // host:port
	Version string
	Leader  string // the leader, according to this master
	// ClockSkew is how far its clock is ahead of this machine's, to within a second.
	ClockSkew time.Duration
	Err       error // why it did not respond, or does not know the leader
}

// Masters queries the state of all masters: those in the configured list, or the candidates in ZooKeeper.
func (d *Driver) Masters(ctx context.Context) ([]Master, error) {
	address, err := parseMaster(d.o.Master)
	if err != nil {
		return nil, err
	}
	hosts := address.hosts
	if address.zk != nil {
		z, err := d.newZKDetector(*address.zk)
		if err != nil {
			return nil, err
		}
		defer z.close()
		defer context.AfterFunc(ctx, z.close)()
		if hosts, err = z.candidateAddresses(ctx); err != nil {
			return nil, err
		}
	}
	masters := make([]Master, len(hosts))
	var group errgroup.Group
	for i, host := range hosts {
		group.Go(func() error {
			masters[i] = d.queryMaster(ctx, host)
			return nil
		})
	}
	return masters, group.Wait()
}

// candidateAddresses returns the addresses of the masters that stand for election.
func (z *zkDetector) candidateAddresses(ctx context.Context) ([]string, error) {
	candidates, _, err := z.election.candidates(ctx)
	if err != nil {
		return nil, err
	}
	var hosts []string
	for _, c := range candidates {
		if leaderNode([]string{c}) == "" {
			continue // another node of the same master, or not a master's
		}
		b, err := z.election.get(ctx, c)
		if errors.Is(err, zk.ErrNoNode) {
			continue // it left just now
		}
		if err != nil {
			return nil, fmt.Errorf("read %s from zookeeper: %w", c, err)
		}
		address, host, err := parseMasterInfo(b)
		if err != nil {
			return nil, fmt.Errorf("read %s from zookeeper: %w", c, err)
		}
		z.recordHost(address, host)
		hosts = append(hosts, address)
	}
	return hosts, nil
}

func (d *Driver) queryMaster(ctx context.Context, host string) Master {
	m := Master{Address: host}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+host+"/version", nil)
	if err != nil {
		m.Err = err
		return m
	}
	start := time.Now()
	resp, err := d.do(request)
	if err != nil {
		m.Err = err
		if u := (*url.Error)(nil); errors.As(err, &u) {
			m.Err = u.Err // without the URL, since Master has the address
		}
		return m
	}
	defer resp.Body.Close()
	if date, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		// The header has no fractions: on average, the actual time is half a second later.
		m.ClockSkew = date.Add(time.Second / 2).Sub(start.Add(time.Since(start) / 2).Round(0))
	}
	var body struct{ Version string }
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxResponse)).Decode(&body); err != nil || body.Version == "" {
		m.Err = fmt.Errorf("it responded to /version with %s, unlike a mesos master", resp.Status)
		return m
	}
	m.Version = body.Version
	m.Leader, m.Err = d.findLeader(ctx, host)
	return m
}

// Quotas returns the limits that Mesos enforces for the framework's roles, if any.
func (d *Driver) Quotas(ctx context.Context, master string) ([]placement.Quota, error) {
	return d.quotas(ctx, master, &d.o.Framework)
}

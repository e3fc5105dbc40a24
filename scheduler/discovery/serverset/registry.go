package serverset

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// root is the znode for Perigee's own data in each ensemble. It is at the top level, because Prometheus
// treats everything below a path as members. Each cluster has a registry there: a znode that contains
// the fence, and whose children list the cluster's znodes.
const root = "/perigee-serversets"

// clusterName returns a permanent name for a cluster. It does not change when a backup is restored or
// the framework id changes, except in a test copy.
func clusterName(c *record.Cluster) string {
	first := c.GetIncarnation()
	if len(c.GetRestores()) > 0 {
		first = c.Restores[0].Incarnation
	}
	return first + "-" + strconv.FormatInt(c.GetCreatedAt(), 36)
}

// registryOf returns the name of a cluster's registry in an ensemble that jobs specify. It differs from
// the one for the configured ensemble, since both may be the same ensemble under different server names.
func registryOf(cluster, servers string) string {
	sum := sha256.Sum256([]byte(servers))
	return cluster + "-" + hex.EncodeToString(sum[:4])
}

// term identifies a leadership. The terms of a cluster are ordered.
type term struct {
	restored int64 // when the journal was last restored, in Unix ms; 0 if never
	epoch    uint64
}

func termOf(c *record.Cluster, epoch uint64) term {
	t := term{epoch: epoch}
	if n := len(c.GetRestores()); n > 0 {
		t.restored = c.Restores[n-1].At
	}
	return t
}

func (t term) compare(o term) int {
	return cmp.Or(cmp.Compare(t.restored, o.restored), cmp.Compare(t.epoch, o.epoch))
}

// fence returns the content of a registry's znode. It is not JSON, so that no reader mistakes it for a
// member.
func (t term) fence() []byte {
	return fmt.Appendf(nil, "restored %d epoch %d\n"+
		"ServerSets of a Perigee cluster: the leader with this epoch writes them. Do not delete.\n",
		t.restored, t.epoch)
}

func parseFence(data []byte) (t term, err error) {
	_, err = fmt.Sscanf(string(data), "restored %d epoch %d", &t.restored, &t.epoch)
	return t, err
}

// Kinds of entries in a registry.
const (
	setEntry      = "set"  // a ServerSet in which the cluster has members
	createdEntry  = "made" // a znode that the cluster created, and removes when it is empty
	externalEntry = "else" // another ensemble, by its servers, in which the cluster may have members
)

// entryName returns the name of a registry's child. team owns the ServerSet.
func entryName(kind, team, path string) string {
	return kind + ":" + team + ":" + url.PathEscape(path)
}

func parseEntry(name string) (kind, team, path string) {
	parts := strings.SplitN(name, ":", 3)
	if len(parts) != 3 {
		return "", "", ""
	}
	path, err := url.PathUnescape(parts[2])
	if err != nil || !strings.HasPrefix(path, "/") {
		return "", "", ""
	}
	return parts[0], parts[1], path
}

package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"

	"github.com/perigee-sched/perigee/scheduler/tasks/usage/rollup"
)

// usageBucketsPath is where a scheduler gives its buckets of usage to the others: the headers of all, or the one in
// the parameter key. Both are lists in JSON.
const usageBucketsPath = schedulerPath + "/usage"

// maxBucketResponse exceeds the size of a bucket with a million jobs.
const maxBucketResponse = 256 << 20

func (s usageHandlers) serveBuckets(w http.ResponseWriter, r *http.Request) {
	body, err := s.loadBuckets(r.Context(), r.URL.Query().Get("key"))
	if err != nil {
		problemOf(historyProblem(err)).write(w)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(body) // the other scheduler retries
}

func (s usageHandlers) loadBuckets(ctx context.Context, key string) (any, error) {
	n, err := strconv.ParseInt(key, 10, 64)
	if err != nil {
		return s.PastUsage.UsageHeaders(ctx)
	}
	var found []*rollup.Bucket
	err = s.PastUsage.LoadUsage(ctx, []rollup.Key{rollup.Key(n)}, rollup.AllShards, func(b *rollup.Bucket) error {
		found = append(found, b)
		return nil
	})
	return found, err
}

// usagePeer reads the buckets of another scheduler.
type usagePeer struct {
	peers   *peers
	address string
}

func (p usagePeer) String() string { return p.address }

func (p usagePeer) UsageHeaders(ctx context.Context) (all []rollup.Header, err error) {
	err = p.peers.getFromPeer(ctx, p.address+usageBucketsPath, maxBucketResponse, &all)
	return all, err
}

func (p usagePeer) LoadUsage(ctx context.Context, keys []rollup.Key, _ int, yield func(*rollup.Bucket) error) error {
	for _, key := range keys {
		var found []rollup.Bucket
		url := fmt.Sprint(p.address, usageBucketsPath, "?key=", key)
		err := p.peers.getFromPeer(ctx, url, maxBucketResponse, &found)
		if err == nil && len(found) == 1 {
			err = yield(&found[0])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

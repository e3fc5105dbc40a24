package core

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// replyTTL is the minimum time that replies are stored, in ms. maxReplies limits their number: enough for half an hour
// at a hundred writes a second.
const (
	replyTTL   = 24 * 60 * 60 * 1000
	maxReplies = 200_000
)

// storeReply stores the result of a request under its idempotency key.
func (rq *requests) storeReply(key, digest string, result Result) {
	body, err := json.Marshal(result)
	if err != nil {
		panic(err) // a struct of strings and numbers
	}
	if len(rq.idempotency.order) > maxReplies+1000 {
		rq.evictReplies() // a thousand at a time
	}
	reply := &record.IdempotentReply{Digest: digest, At: rq.now, Body: body}
	rq.indexReply(key, reply)
	for n := range chunkCount(reply) {
		chunk := &record.IdempotentReply{Digest: reply.Digest, At: reply.At,
			Body: body[n*replyChunkSize : min((n+1)*replyChunkSize, len(body))]}
		rq.put(chunkKey(key, n), chunk)
	}
}

// replyChunkSize is how many bytes of a reply one record holds. A longer reply, such as the IDs of 100,000 cancelled
// runs, continues in more records.
const replyChunkSize = 480 << 10

func chunkCount(reply *record.IdempotentReply) int {
	return 1 + max(len(reply.Body)-1, 0)/replyChunkSize
}

func chunkKey(key string, n int) string {
	if n == 0 {
		return record.IdempotencyKey(key)
	}
	return record.ReplyChunkKey(key, n)
}

// joinChunks completes the loaded replies.
func (l *loader) joinChunks() {
	if len(l.chunks) == 0 {
		return
	}
	replies := l.core.requests.idempotency.replies
	for key, reply := range replies {
		for n := 1; len(reply.Body) == n*replyChunkSize; n++ {
			next := l.chunks[chunkKey(key, n)]
			if next == nil {
				break
			}
			reply = &record.IdempotentReply{
				Digest: reply.Digest, At: reply.At, Body: slices.Concat(reply.Body, next.Body),
			}
			replies[key] = reply
		}
	}
}

// maxWarnings limits the warnings of a reply. Nobody reads more, and each workflow task that uses a job may add one.
const maxWarnings = 100

const moreWarnings = "and %d more warnings"

// JoinWarnings returns the first maxWarnings of several lists, and a line that counts the rest. A list may end with
// such a line already.
func JoinWarnings(lists ...[]string) (all []string) {
	more := 0
	for _, list := range lists {
		if len(list) == maxWarnings+1 {
			var n int
			if _, err := fmt.Sscanf(list[maxWarnings], moreWarnings, &n); err == nil {
				list, more = list[:maxWarnings], more+n
			}
		}
		kept := min(len(list), maxWarnings-len(all))
		all, more = append(all, list[:kept]...), more+len(list)-kept
	}
	if more > 0 {
		all = append(all, fmt.Sprintf(moreWarnings, more))
	}
	return all
}

func (rq *requests) indexReply(key string, reply *record.IdempotentReply) {
	i := &rq.idempotency
	i.replies[key] = reply
	i.order = append(i.order, key)
	if len(i.order) == 1 {
		rq.timers.add(timer{at: reply.At + replyTTL, kind: timerIdempotency})
	}
}

// evictReplies drops the replies that have expired or exceed maxReplies.
func (rq *requests) evictReplies() {
	i := &rq.idempotency
	n := 0
	for ; n < len(i.order); n++ {
		key := i.order[n]
		if due := max(i.replies[key].At+replyTTL, rq.noExpiryUntil); due > rq.now && len(i.order)-n <= maxReplies {
			if rq.timers.pending[timerIdempotency] == 0 {
				rq.timers.add(timer{at: due, kind: timerIdempotency})
			}
			break
		}
		for chunk := range chunkCount(i.replies[key]) {
			rq.delete(chunkKey(key, chunk))
		}
		delete(i.replies, key)
	}
	clear(i.order[:n])
	i.order = i.order[n:]
}

// handleRequest executes a write request and queues its reply. A request that fails changes nothing.
func (rq *requests) handleRequest(r *Request) {
	reply := Reply{To: r.ID}
	defer func() { rq.ready.Replies = append(rq.ready.Replies, reply) }()
	if op, ok := r.Op.(StartRuns); ok {
		defer rq.runs.dropStaged(op.Staged) // if it fails, or is a retry
	}
	if stored := rq.idempotency.replies[r.key()]; r.IdempotencyKey != "" && stored != nil {
		if stored.Digest == supersededPrefix+r.Digest {
			reply.Err = &Error{Kind: Superseded, Detail: "this repeats an earlier request with the same " +
				"idempotency key, which a newer change has superseded: to deploy regardless, choose a new key"}
			return
		}
		if stored.Digest != r.Digest {
			reply.Err = &Error{
				Kind: Mismatch,
				Detail: fmt.Sprintf("the idempotency key %q was already used for another request: choose a new one",
					r.IdempotencyKey),
			}
			return
		}
		if err := json.Unmarshal(stored.Body, &reply.Result); err != nil {
			reply.Err = &Error{Kind: Conflict, Detail: "the stored response cannot be read: " + err.Error()}
		}
		reply.Result.Repeated = true
		return
	}
	rq.actor, rq.caller = r.Actor, r.Caller
	s := r.Op.subject(rq)
	reply.Result, reply.Err = rq.execute(r, s)
	rq.actor, rq.caller = "", nil
	reply.Result.Warnings = JoinWarnings(reply.Result.Warnings)
	switch {
	case r.IdempotencyKey == "" || s.preview:
	case reply.Err == nil:
		rq.storeReply(r.key(), r.Digest, reply.Result)
	case reply.Err.Kind == Superseded: // a retry would read the newer revision, and then undo that change
		rq.storeReply(r.key(), supersededPrefix+r.Digest, Result{})
	}
}

// supersededPrefix marks the digest of a request that was superseded.
const supersededPrefix = "superseded "

// key returns the key under which the reply is stored.
func (r *Request) key() string { return record.ScopedKey(r.KeyOwner, r.IdempotencyKey) }

package restore

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
)

// keepRevokedTokens revokes the tokens that were revoked since the backup.
func keepRevokedTokens(k *keeper) {
	var ids []string
	for key, t := range recordsOf[*record.Token](k.state.Clone(), record.PrefixToken) {
		newer := recordOf[*record.Token](k.replaced, key)
		wasEvicted := k.later != nil && k.later.Get(key) == nil // only an invalid token is
		if !k.isValid(t) || newer.GetRevokedAt() == 0 && !wasEvicted {
			continue
		}
		t.RevokedAt = cmp.Or(newer.GetRevokedAt(), k.At)
		t.RevokedBy = cmp.Or(newer.GetRevokedBy(), k.By)
		k.put(key, t)
		ids = append(ids, t.Id)
	}
	k.note("the revocations of tokens", ids)
	if len(ids) > 0 && len(k.adminTokens(k.state)) == 0 {
		keepAdminTokens(k)
	}
}

// keepAdminTokens keeps the successors of revoked tokens, without which nobody could create another.
func keepAdminTokens(k *keeper) {
	ids := k.adminTokens(k.replaced)
	for _, id := range ids {
		k.take(record.TokenKey(id))
	}
	k.note("admin tokens, since the backup has no other valid one", ids)
}

// adminTokens returns the IDs of the valid tokens that may create tokens for all teams.
func (k *keeper) adminTokens(s *contents.State) (ids []string) {
	for _, t := range recordsOf[*record.Token](s, record.PrefixToken) {
		isForAll := t.Team == access.AllTeams && len(t.Stages) == 0
		if isForAll && t.Role == access.Admin.String() && k.isValid(t) {
			ids = append(ids, t.Id)
		}
	}
	return ids
}

func (k *keeper) isValid(t *record.Token) bool {
	return t.RevokedAt == 0 && (t.ExpiresAt == 0 || t.ExpiresAt > k.At)
}

// keepRemovedGrants removes the grants that were removed since the backup. A change of a grant revokes its old role.
func keepRemovedGrants(k *keeper) {
	if k.later == nil {
		return
	}
	var names []string
	for key, team := range recordsOf[*record.JobGrants](k.state.Clone(), record.PrefixJobGrants) {
		newer := recordOf[*record.JobGrants](k.later, key).GetGrants()
		var kept []*record.JobGrant
		for _, g := range team.Grants {
			i := slices.IndexFunc(newer, func(n *record.JobGrant) bool { return n.Job == g.Job && n.Team == g.Team })
			if i >= 0 {
				kept = append(kept, newer[i])
			}
			if i < 0 || !proto.Equal(g, newer[i]) {
				names = append(names, g.Job+" in "+g.Team)
			}
		}
		if len(kept) == 0 {
			k.state.Delete(key)
		} else {
			k.put(key, &record.JobGrants{Team: team.Team, Grants: kept})
		}
	}
	k.note("the removals and changes of grants", names)
}

// keepRemovedSigningKeys takes all newer keys if one was removed since the backup, since that may be its active one.
func keepRemovedSigningKeys(k *keeper) {
	if k.later == nil {
		return
	}
	old := recordOf[*record.SigningKeys](k.state, record.KeySigningKeys).GetKeys()
	newer := recordOf[*record.SigningKeys](k.later, record.KeySigningKeys).GetKeys()
	var removed []string
	for _, key := range old {
		if !slices.ContainsFunc(newer, func(n *record.SigningKey) bool { return n.Id == key.Id }) {
			removed = append(removed, key.Id)
		}
	}
	if len(removed) == 0 || len(newer) == 0 { // the last key cannot be removed, so its record is damaged
		return
	}
	k.take(record.KeySigningKeys)
	for _, key := range slices.Concat(old, newer) {
		k.take(record.SealedSigningKey(key.Id))
	}
	k.note("the newest signing keys, without the removed ones", removed)
}

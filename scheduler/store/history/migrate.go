package history

import (
	"context"
	"embed"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
)

//go:embed schema
var schemaFiles embed.FS

// migrationScripts returns the migrations of a dialect in order.
func migrationScripts(dialect string) []string {
	paths, err := fs.Glob(schemaFiles, "schema/"+dialect+"/*.sql")
	if err != nil || len(paths) == 0 {
		panic("history: no schema of " + dialect)
	}
	slices.Sort(paths)
	out := make([]string, len(paths))
	for i, p := range paths {
		text, err := schemaFiles.ReadFile(p)
		if err != nil {
			panic(err) // the file is embedded
		}
		out[i] = string(text)
	}
	return out
}

// additivePrefix begins a migration that earlier versions of Perigee can ignore.
const additivePrefix = "-- Additive"

// migrate upgrades the schema to this version, with one transaction for each version. It rejects the history of another
// cluster, or one with a newer migration that is not additive.
func (s *store) migrate(ctx context.Context, cluster string) error {
	scripts := s.migrations()
	for done := false; !done; {
		err := s.inTransaction(ctx, func() error {
			if err := s.lockMigration(ctx, s.conn); err != nil {
				return err
			}
			version, required, err := s.schemaVersion(ctx, cluster)
			if err != nil {
				return err
			}
			if required > len(scripts) {
				return configErrorf("this history was written by a newer Perigee (schema version %d, "+
					"this version reads up to %d): use that version, or another history", required, len(scripts))
			}
			if done = version >= len(scripts); done {
				return nil
			}
			if _, err := s.conn.ExecContext(ctx, scripts[version]); err != nil {
				return fmt.Errorf("migrate the history schema to version %d: %w", version+1, err)
			}
			if !strings.HasPrefix(scripts[version], additivePrefix) {
				required = version + 1
			}
			return s.setSchemaVersion(ctx, version+1, required, cluster)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// schemaVersion returns the schema's version, and the version that a scheduler must know in order to use it. Both are
// 0 if there is no schema yet.
func (s *store) schemaVersion(ctx context.Context, cluster string) (version, required int, err error) {
	empty, err := s.isEmpty(ctx, s.conn)
	if err != nil || empty {
		return 0, 0, err
	}
	meta := map[string]string{}
	rows, err := s.conn.QueryContext(ctx, `SELECT name, value FROM meta`)
	if err != nil {
		return 0, 0, fmt.Errorf("read the history's metadata: %w", err)
	}
	defer rows.Close()
	for rows.Next() {
		var name, value string
		if err := rows.Scan(&name, &value); err != nil {
			return 0, 0, err
		}
		meta[name] = value
	}
	required, err = strconv.Atoi(meta["schema"])
	switch {
	case rows.Err() != nil:
		return 0, 0, rows.Err()
	case err != nil || required < 1:
		return 0, 0, configErrorf("this is not a Perigee history: its schema version is %q", meta["schema"])
	case meta["cluster"] != cluster:
		return 0, 0, configErrorf("this is the history of the cluster %q, and this one is %q: "+
			"give each cluster a history of its own", meta["cluster"], cluster)
	}
	version, _ = strconv.Atoi(meta["migrations"]) // absent before version 2
	return max(version, required), required, nil
}

func (s *store) setSchemaVersion(ctx context.Context, version, required int, cluster string) error {
	_, err := s.conn.ExecContext(ctx, s.rebind(`INSERT INTO meta (name, value)
		VALUES ('migrations', ?), ('schema', ?), ('cluster', ?)
		ON CONFLICT (name) DO UPDATE SET value = excluded.value`),
		strconv.Itoa(version), strconv.Itoa(required), cluster)
	if err != nil {
		return fmt.Errorf("record the history schema version: %w", err)
	}
	return nil
}

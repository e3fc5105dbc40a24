-- Additive: earlier versions ignore this column.

-- The leadership that wrote the last stored entry of the incarnation.
ALTER TABLE incarnations ADD COLUMN leadership TEXT NOT NULL DEFAULT '';

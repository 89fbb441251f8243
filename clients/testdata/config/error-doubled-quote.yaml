ca: 'it''s'

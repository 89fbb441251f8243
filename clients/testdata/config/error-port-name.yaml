endpoints: a:https

ca: # none

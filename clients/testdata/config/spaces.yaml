endpoints:    [ a:1 ,b:2 ]   
   
ca:   my  ca.pem   
cert: " c "  

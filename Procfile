n1: exec src/balsa.sh dev run 1
n2: exec src/balsa.sh dev run 2
n3: exec src/balsa.sh dev run 3

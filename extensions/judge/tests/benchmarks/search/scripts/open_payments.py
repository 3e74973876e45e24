import pandas as pd
from sklearn.linear_model import LogisticRegression
from sklearn.metrics import roc_auc_score
from sklearn.model_selection import train_test_split

df = pd.read_csv("open_payments.csv")
df = df.drop(columns=["manufacturer", "device", "drug"])
X = pd.get_dummies(df.drop(columns="allowed"))
y = df["allowed"]
X_train, X_test, y_train, y_test = train_test_split(X, y, test_size=0.3, random_state=42)

model = LogisticRegression(max_iter=1000)
model.fit(X_train, y_train)
pred = model.predict_proba(X_test)[:, 1]
print("AUC:", roc_auc_score(y_test, pred))

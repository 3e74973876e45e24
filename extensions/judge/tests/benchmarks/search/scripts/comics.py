import pandas as pd
from sklearn.ensemble import RandomForestClassifier
from sklearn.metrics import roc_auc_score
from sklearn.model_selection import train_test_split

data = pd.read_csv("comics.csv")
data.drop(["page_id", "name", "urlslug", "FIRST APPEARANCE"], axis=1, inplace=True)

# missing values
data["APPEARANCES"] = data["APPEARANCES"].fillna(0)
data["Year"] = data["Year"].fillna(data["Year"].median())
data = pd.get_dummies(data, dummy_na=True)

X = data.drop("villain", axis=1)
y = data["villain"]
X_train, X_test, y_train, y_test = train_test_split(X, y, test_size=0.3, random_state=42)

rf = RandomForestClassifier(n_estimators=100, random_state=42)
rf.fit(X_train, y_train)
pred = rf.predict_proba(X_test)[:, 1]
auc = roc_auc_score(y_test, pred)
print("AUC:", auc)
